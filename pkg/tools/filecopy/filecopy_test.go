package filecopy

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o644); err != nil {
		t.Fatal(err)
	}
}

func copyAll(t *testing.T, c *Copier, from, to string) {
	t.Helper()
	c.Failed = func(err error) { t.Error(err) }
	if !c.Copy(from, to) {
		t.Fatalf("%s was not copied", from)
	}
}

// A hole in the middle and one at the end must stay holes, and the data stay data.
func TestHoles(t *testing.T) {
	t.Chdir(t.TempDir())
	data := bytes.Repeat([]byte("data"), 16<<10)
	write(t, "disk", data)
	f, err := os.OpenFile("disk", os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt(data, 8<<20)
	}
	if err == nil {
		err = f.Truncate(16 << 20)
	}
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	copyAll(t, &Copier{}, "disk", "copy")

	want, err1 := os.ReadFile("disk")
	got, err2 := os.ReadFile("copy")
	if errors.Join(err1, err2) != nil || !bytes.Equal(got, want) {
		t.Error("the copy differs")
	}
	var disk, made unix.Stat_t
	if err := errors.Join(unix.Stat("disk", &disk), unix.Stat("copy", &made)); err != nil {
		t.Fatal(err)
	}
	if made.Blocks > disk.Blocks+16 {
		t.Errorf("the copy takes %d blocks, the original %d", made.Blocks, disk.Blocks)
	}
}

func TestAttributes(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "file", []byte("x"))
	if err := unix.Setxattr("file", "user.colour", []byte("red"), 0); errors.Is(err, unix.ENOTSUP) {
		need.Missing(t, "extended attributes in the temporary directory")
	} else if err != nil {
		t.Fatal(err)
	}
	for name, keep := range map[string]Keep{"all": All, "mode": {Mode: true}} {
		copyAll(t, &Copier{Keep: keep}, "file", name)
		value := make([]byte, 10)
		n, err := unix.Getxattr(name, "user.colour", value)
		if kept := err == nil && string(value[:n]) == "red"; kept != (name == "all") {
			t.Errorf("keeping %s: attribute %q, %v", name, value[:max(n, 0)], err)
		}
	}
}

func TestTreeKeepsHardLinks(t *testing.T) {
	t.Chdir(t.TempDir())
	os.MkdirAll("from/sub", 0o755)
	write(t, "from/a", []byte("x"))
	if err := os.Link("from/a", "from/sub/b"); err != nil {
		t.Fatal(err)
	}
	copyAll(t, &Copier{Recursive: true, Links: tree.Physical, Keep: All}, "from", "to")
	a, err1 := os.Stat("to/a")
	b, err2 := os.Stat("to/sub/b")
	if errors.Join(err1, err2) != nil || !os.SameFile(a, b) {
		t.Error("to/a and to/sub/b are two files")
	}
}

// What would lose a file is refused before anything is written.
func TestRefusals(t *testing.T) {
	t.Chdir(t.TempDir())
	os.Mkdir("dir", 0o755)
	write(t, "file", []byte("precious"))
	os.Symlink("file", "link")
	os.Symlink("dir", "dirlink")
	for _, test := range []struct{ from, to, want string }{
		{"file", "file", "they are the same file"},
		{"file", "link", "they are the same file"},
		{"link", "file", "they are the same file"},
		{"dir", "dir/sub", "into itself"},
		{"dir", "dirlink/sub", "into itself"},
		{"dir", "file", "cannot overwrite non-directory file with a directory"},
		{"file", "dir", "cannot overwrite directory dir"},
	} {
		var got error
		c := Copier{Recursive: true, Failed: func(err error) { got = err }}
		if c.Copy(test.from, test.to) || got == nil || !strings.Contains(got.Error(), test.want) {
			t.Errorf("copying %s to %s: %v, want %q", test.from, test.to, got, test.want)
		}
		if data, _ := os.ReadFile("file"); string(data) != "precious" {
			t.Fatalf("copying %s to %s lost the file", test.from, test.to)
		}
	}
}
