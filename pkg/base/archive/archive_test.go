package archive

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestFormats(t *testing.T) {
	text := strings.Repeat("what goes in has to come out\n", 10000)
	for _, f := range []Format{Plain, Gzip, Xz, Zstd} {
		for _, threads := range []int{0, 1, 2} {
			var packed bytes.Buffer
			w, err := f.NewWriter(&packed, 0, threads)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.WriteString(w, text); err != nil {
				t.Fatal(err)
			}
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}
			r, detected, err := Open(&packed)
			if err != nil || detected != f {
				t.Fatalf("%v was taken for %v, %v", f, detected, err)
			}
			if back, err := io.ReadAll(r); string(back) != text || err != nil {
				t.Errorf("%v with %d threads gave back %d bytes of %d, %v", f, threads, len(back), len(text), err)
			}
		}
	}
	if _, err := Bzip2.NewWriter(io.Discard, 0, 0); !errors.Is(err, ErrReadOnly) {
		t.Errorf("writing bzip2 gives %v", err)
	}
}

// A member is what an attacker writes into an archive.
type member struct {
	kind       byte
	name, link string
}

func pack(t testing.TB, members []member) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, m := range members {
		h := &tar.Header{Typeflag: m.kind, Name: m.name, Linkname: m.link, Mode: 0o755, ModTime: time.Unix(1, 0)}
		if m.kind == tar.TypeReg {
			h.Size = 4
		}
		if err := w.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if m.kind == tar.TypeReg {
			if _, err := io.WriteString(w, "evil"); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func unpack(dir string, data []byte) error {
	e := &Extractor{}
	if err := e.Open(dir); err != nil {
		return err
	}
	var failed []error
	r := tar.NewReader(bytes.NewReader(data))
	for {
		h, err := r.Next()
		if err != nil {
			break
		}
		if h.Size > 1<<20 {
			continue // a few bytes can promise years of zeros
		}
		failed = append(failed, e.Add(h, r))
	}
	return errors.Join(append(failed, e.Close())...)
}

// outside makes "in", an empty folder to unpack in, beside a file that must stay as it is.
func outside(t testing.TB) (in string, untouched func() bool) {
	dir := t.TempDir()
	secret, other := filepath.Join(dir, "secret"), filepath.Join(dir, "other")
	in = filepath.Join(dir, "in")
	for _, d := range []string{in, other} {
		if err := os.Mkdir(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(secret, []byte("safe"), 0o600); err != nil {
		t.Fatal(err)
	}
	return in, func() bool {
		text, err := os.ReadFile(secret)
		info, serr := os.Stat(secret)
		names, derr := os.ReadDir(dir)
		below, oerr := os.ReadDir(other)
		return errors.Join(err, serr, derr, oerr) == nil && string(text) == "safe" && info.Mode() == 0o600 && len(names) == 3 && len(below) == 0
	}
}

func TestNothingEscapes(t *testing.T) {
	const dir, file, soft, hard = tar.TypeDir, tar.TypeReg, tar.TypeSymlink, tar.TypeLink
	for name, members := range map[string][]member{
		"dots":                   {{file, "../secret", ""}},
		"dots inside":            {{dir, "a", ""}, {file, "a/../../secret", ""}},
		"link to a file":         {{soft, "l", "../secret"}, {file, "l/x", ""}},
		"through a link":         {{soft, "l", ".."}, {file, "l/secret", ""}},
		"through two links":      {{soft, "l", "."}, {soft, "l/m", ".."}, {file, "m/secret", ""}, {file, "l/m/new", ""}},
		"through an absolute":    {{soft, "l", "/"}, {file, "l/tmp/evil-was-here", ""}},
		"link swapped for a dir": {{dir, "d", ""}, {file, "d/x", ""}, {soft, "d", "../other"}, {file, "d/y", ""}},
		"empty dir swapped":      {{dir, "d", ""}, {soft, "d", "../other"}, {file, "d/y", ""}},
		"mode through a link":    {{dir, "d", ""}, {soft, "d", "../other"}},
		"hard link out":          {{hard, "h", "../secret"}, {file, "h", ""}},
		"hard link by a link":    {{soft, "l", ".."}, {hard, "h", "l/secret"}},
	} {
		t.Run(name, func(t *testing.T) {
			in, untouched := outside(t)
			err := unpack(in, pack(t, members))
			if !untouched() {
				t.Error("a file outside was changed or made")
			}
			if err == nil && name != "mode through a link" {
				t.Error("nobody complained")
			}
		})
	}
}

func TestAbsoluteNamesStayInside(t *testing.T) {
	in, untouched := outside(t)
	if err := unpack(in, pack(t, []member{{tar.TypeReg, "/etc/passwd", ""}})); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(in, "etc/passwd")); err != nil || !untouched() {
		t.Error(err)
	}
}

func TestPackIsRepeatable(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"b", "a", "c/d"} {
		if err := os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	var names []string
	once := func() []byte {
		var out bytes.Buffer
		p := &Packer{Writer: tar.NewWriter(&out), Fail: func(path string, err error) { t.Error(path, err) },
			Done: func(h *tar.Header) { names = append(names, h.Name) }}
		if err := errors.Join(p.Add(dir, "."), p.Writer.Close()); err != nil {
			t.Fatal(err)
		}
		return out.Bytes()
	}
	if !bytes.Equal(once(), once()) {
		t.Error("two runs differ")
	}
	if got := strings.Join(names[:5], " "); got != "./ ./a ./b ./c/ ./c/d" {
		t.Errorf("packed %s", got)
	}
}

func TestMemberName(t *testing.T) {
	for path, want := range map[string]string{
		"/etc/passwd": "etc/passwd", "../x": "x", "a/../../b": "b", "./a": "./a", ".": ".", "/": ".", "..": ".", "a..b": "a..b",
	} {
		if name := MemberName(path); name != want {
			t.Errorf("%s is packed as %s, not %s", path, name, want)
		}
	}
}

func FuzzExtract(f *testing.F) {
	f.Add(pack(f, []member{{tar.TypeSymlink, "l", ".."}, {tar.TypeReg, "l/secret", ""}, {tar.TypeLink, "h", "l/secret"}}))
	f.Add(pack(f, []member{{tar.TypeDir, "d", ""}, {tar.TypeReg, "d/x", ""}, {tar.TypeFifo, "p", ""}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		in, untouched := outside(t)
		_ = unpack(in, data)
		if !untouched() {
			t.Fatal("a file outside was changed or made")
		}
	})
}

func FuzzOpen(f *testing.F) {
	for _, magic := range []string{"", "\x1f\x8b\x08\x00", "BZh91AY&SY", "\xfd7zXZ\x00\x00\x04", "\x28\xb5\x2f\xfd\x04\x00"} {
		f.Add([]byte(magic))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		r, _, err := Open(bytes.NewReader(data))
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, io.LimitReader(r, 1<<20))
		r.Close()
	})
}
