package layer

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/image/room"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// pack makes an archive: a name that ends in "/" is a directory, "NAME -> TARGET" a symlink,
// "NAME = TARGET" a hard link, anything else a file.
func pack(t testing.TB, names ...string) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range names {
		h := &tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, ModTime: time.Unix(1, 0)}
		if strings.HasSuffix(name, "/") {
			h.Typeflag, h.Mode = tar.TypeDir, 0o755
		}
		if link, target, ok := strings.Cut(name, " -> "); ok {
			h.Typeflag, h.Name, h.Linkname = tar.TypeSymlink, link, target
		}
		if link, target, ok := strings.Cut(name, " = "); ok {
			h.Typeflag, h.Name, h.Linkname = tar.TypeLink, link, target
		}
		if name == "steered/" {
			h.PAXRecords = map[string]string{"SCHILY.xattr.trusted.overlay.redirect": "/etc", "SCHILY.xattr.user.kept": "1"}
		}
		if err := w.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// TestOverlay lets the kernel say what a layer hides of the one below it.
func TestOverlay(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	for name, content := range map[string][]byte{
		"lower": pack(t, "keep", "gone", "emptied/", "emptied/old", "run/", "var/", "var/run -> /run"),
		"upper": pack(t, ".wh.gone", "emptied/", "emptied/new", "emptied/.wh..wh..opq", ".wh..wh.plnk", "var/", "var/run -> /run", "run/", "var/run/pid"),
	} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := Unpack(filepath.Join(dir, name), bytes.NewReader(content), 1<<24); err != nil {
			t.Fatal(err)
		}
	}
	merged := filepath.Join(dir, "merged")
	if err := os.Mkdir(merged, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("overlay", merged, "overlay", unix.MS_RDONLY, "lowerdir="+dir+"/upper:"+dir+"/lower"); err != nil {
		t.Fatal("mount:", err)
	}
	defer unix.Unmount(merged, unix.MNT_DETACH)
	var got []string
	filepath.WalkDir(merged, func(path string, _ os.DirEntry, err error) error {
		if err != nil {
			t.Error(err)
		}
		got = append(got, strings.TrimPrefix(path, merged))
		return nil
	})
	if want := " /emptied /emptied/new /keep /run /run/pid /var /var/run"; strings.Join(got, " ") != want {
		t.Errorf("merged:%s\nwant: %s", strings.Join(got, " "), want)
	}

	// What was unpacked packs again to the same meaning.
	var again bytes.Buffer
	if err := Pack(&again, filepath.Join(dir, "upper"), nil); err != nil {
		t.Fatal(err)
	}
	var names []string
	for members := tar.NewReader(&again); ; {
		h, err := members.Next()
		if err != nil {
			break
		}
		names = append(names, h.Name)
	}
	if got, want := strings.Join(names, " "), "emptied/ emptied/.wh..wh..opq emptied/new .wh.gone run/ run/pid var/ var/run"; got != want {
		t.Errorf("packed: %s\nwant:   %s", got, want)
	}
}

func TestHostile(t *testing.T) {
	outside := filepath.Join(t.TempDir(), "outside")
	if err := os.WriteFile(outside, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, members := range [][]string{
		{"../escaped"}, {"a/../../escaped"}, {"l -> " + filepath.Dir(outside), "l/outside"}, {"h = ../../outside"},
		{".wh..."}, {".wh."}, {"d/.wh..."}, {"h = " + outside},
	} {
		dir := t.TempDir()
		err := Unpack(dir, bytes.NewReader(pack(t, members...)), 1<<24)
		if content, _ := os.ReadFile(outside); string(content) != "mine" {
			t.Fatalf("%v changed a file outside", members)
		}
		if _, statErr := os.Lstat(filepath.Join(dir, "../escaped")); err == nil && members[0][0] != 'l' || statErr == nil {
			t.Errorf("%v was unpacked", members)
		}
	}
}

func TestImagesDoNotSteerOverlayfs(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	if err := Unpack(dir, bytes.NewReader(pack(t, "steered/")), 1<<24); err != nil {
		t.Fatal(err)
	}
	buffer := make([]byte, 100)
	n, err := unix.Llistxattr(dir+"/steered", buffer)
	if err != nil || string(buffer[:n]) != "user.kept\x00" {
		t.Errorf("attributes %q, %v", buffer[:max(n, 0)], err)
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add(pack(f, "a/", "a/.wh.b", "a/c -> /x", "a/c/d"))
	f.Fuzz(func(t *testing.T, content []byte) {
		top := t.TempDir()
		dir := filepath.Join(top, "layer")
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		Unpack(dir, bytes.NewReader(content), 1<<24)
		if entries, err := os.ReadDir(top); err != nil || len(entries) != 1 {
			t.Errorf("something was made outside: %v, %v", entries, err)
		}
	})
}

// TestManyFiles unpacks an archive whose harm is in the number of its members.
func TestManyFiles(t *testing.T) {
	need.Root(t)
	content := pack(t, slices.Repeat([]string{"empty"}, 300)...)
	if err := Unpack(t.TempDir(), bytes.NewReader(content), 1<<20); !errors.Is(err, room.ErrBomb) {
		t.Errorf("300 files within 1 MiB: %v", err)
	}
}
