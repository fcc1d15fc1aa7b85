package squashfs

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// tree makes a folder with one file of each kind.
func tree(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	noise := make([]byte, 300_000)
	for i, n := 0, uint32(1); i < len(noise); i++ {
		n = n*1664525 + 1013904223
		noise[i] = byte(n >> 28)
	}
	for name, content := range map[string]string{
		"empty": "", "small": "ends in a fragment", "large": string(noise), "deep/er/file": "x", "su": "#!", "nothing": strings.Repeat("\x00", 400_000),
	} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o640); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 600 { // names and inodes take more than one block
		if err := os.WriteFile(filepath.Join(dir, "deep", fmt.Sprintf("%0100d", i)), []byte{byte(i)}, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	at := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(
		os.Link(at("small"), at("hard link")), os.Symlink("../small", at("deep/link")), os.WriteFile(at("hole"), nil, 0o600), os.Truncate(at("hole"), 3_000_000),
		unix.Mkfifo(at("fifo"), 0o600), unix.Mknod(at("disk"), unix.S_IFBLK|0o660, int(unix.Mkdev(259, 70_000))), unix.Mknod(at("null"), unix.S_IFCHR|0o666, int(unix.Mkdev(1, 3))),
		os.Lchown(at("su"), 70_000, 5), os.Chmod(at("su"), 0o755|os.ModeSetuid), os.Chmod(at("deep"), 0o777|os.ModeSticky),
		unix.Setxattr(at("su"), "security.capability", []byte("\x01\x00\x00\x02\x00\x20\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"), 0),
		unix.Setxattr(at("deep"), "user.note", []byte("of a folder"), 0), unix.Setxattr(at("small"), "user.note", []byte("of a folder"), 0),
	)
	if err != nil {
		t.Fatal(err)
	}
	err = filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error { // squashfs has whole seconds
		at := unix.Timespec{Sec: 1_700_000_000 + int64(len(path))}
		return errors.Join(err, unix.UtimesNanoAt(unix.AT_FDCWD, path, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW))
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// pack makes an image of a folder with Debian's tool.
func pack(t testing.TB, dir string, options ...string) string {
	t.Helper()
	need.Programs(t, "mksquashfs")
	image := filepath.Join(t.TempDir(), "image")
	if out, err := exec.Command("mksquashfs", append([]string{dir, image, "-quiet", "-no-progress"}, options...)...).CombinedOutput(); err != nil {
		t.Fatalf("mksquashfs: %v\n%s", err, out)
	}
	return image
}

// line is all that matters of a member.
func line(t *testing.T, h *tar.Header, content io.Reader) string {
	sum := sha256.New()
	n, err := io.Copy(sum, content)
	if err != nil || n != h.Size {
		t.Errorf("%s: %d bytes of %d, %v", h.Name, n, h.Size, err)
	}
	return fmt.Sprintf("%c %o %d:%d %d,%d %v %q %v %x", h.Typeflag, h.Mode, h.Uid, h.Gid, h.Devmajor, h.Devminor, h.ModTime.Unix(), h.Linkname, h.PAXRecords, sum.Sum(nil)[:6])
}

func TestEach(t *testing.T) {
	need.Root(t)
	dir := tree(t)
	want := map[string]string{}
	var packed bytes.Buffer
	if err := archive.Pack(&packed, dir, ".", nil); err != nil {
		t.Fatal(err)
	}
	for members := tar.NewReader(&packed); ; {
		h, err := members.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		for key := range h.PAXRecords {
			if !strings.HasPrefix(key, "SCHILY") {
				delete(h.PAXRecords, key)
			}
		}
		want[h.Name] = line(t, h, members)
	}
	for _, options := range []string{"-comp gzip", "-comp xz -b 1M", "-comp zstd -b 4K", "-noI -noD -noF -noX", "-no-fragments", "-always-use-fragments -no-duplicates"} {
		t.Run(options, func(t *testing.T) {
			file, err := os.Open(pack(t, dir, strings.Fields(options)...))
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			image, err := Open(file)
			if err != nil {
				t.Fatal(err)
			}
			seen := 0
			err = image.Each(func(h *tar.Header, content io.Reader) error {
				seen++
				if got := line(t, h, content); got != want[h.Name] {
					t.Errorf("%s:\n got %s\nwant %s", h.Name, got, want[h.Name])
				}
				return nil
			})
			if err != nil || seen != len(want) {
				t.Errorf("%d files of %d, %v", seen, len(want), err)
			}
		})
	}
}

func TestOpenRefuses(t *testing.T) {
	for content, want := range map[string]string{"": "truncated", strings.Repeat("x", 96): "begins with"} {
		if _, err := Open(strings.NewReader(content)); !errors.Is(err, ErrFormat) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.4q: %v; want %q", content, err, want)
		}
	}
}

// FuzzEach reads images of which some bytes are others: nothing may panic or go on for ever.
func FuzzEach(f *testing.F) {
	dir := f.TempDir()
	for _, name := range []string{"a", "b"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600); err != nil {
			f.Fatal(err)
		}
	}
	for _, options := range [][]string{{"-noI", "-noD", "-noF", "-noX"}, {"-comp", "zstd"}} {
		image, err := os.ReadFile(pack(f, dir, append(options, "-nopad")...))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(image)
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		image, err := Open(bytes.NewReader(content))
		if err != nil {
			return
		}
		image.Each(func(h *tar.Header, r io.Reader) error {
			io.CopyN(io.Discard, r, 5000)
			return nil
		})
	})
}
