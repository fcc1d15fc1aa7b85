package filecopy

import (
	"bytes"
	"errors"
	"os"
	"runtime"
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
	setAttribute(t, "file", "user.colour", "red")
	for name, keep := range map[string]Keep{"all": All, "mode": {Mode: true}} {
		copyAll(t, &Copier{Keep: keep}, "file", name)
		value := make([]byte, 10)
		n, err := unix.Getxattr(name, "user.colour", value)
		if kept := err == nil && string(value[:n]) == "red"; kept != (name == "all") {
			t.Errorf("keeping %s: attribute %q, %v", name, value[:max(n, 0)], err)
		}
	}
}

func setAttribute(t *testing.T, path, name, value string) {
	t.Helper()
	if err := unix.Setxattr(path, name, []byte(value), 0); errors.Is(err, unix.ENOTSUP) {
		need.Missing(t, name+" in the temporary directory")
	} else if err != nil {
		t.Fatal(err)
	}
}

func TestAttributesOfReadOnlyFile(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "file", []byte("x"))
	setAttribute(t, "file", "user.colour", "red")
	if err := os.Chmod("file", 0o444); err != nil {
		t.Fatal(err)
	}
	runtime.LockOSThread() // never unlocked, because the thread loses root's right to write anything
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		t.Fatal(err)
	}
	for name, keep := range map[string]Keep{"all": All, "attributes": {Attributes: true}} {
		copyAll(t, &Copier{Keep: keep}, "file", name)
		info, err := os.Stat(name)
		if err != nil || info.Mode()&0o222 != 0 {
			t.Errorf("keeping %s: the copy is %v, %v", name, info, err)
		}
	}
}

func TestKeptModeInheritsNoACL(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Mkdir("from", 0o755), os.Mkdir("shared", 0o755)); err != nil {
		t.Fatal(err)
	}
	write(t, "from/file", []byte("x"))
	const version, all, noID = "\x02\x00\x00\x00", "\x00\x07\x00", "\xff\xff\xff\xff"
	const owner, user5, group, mask, others = "\x01" + all + noID, "\x02" + all + "\x05\x00\x00\x00", "\x04" + all + noID, "\x10" + all + noID, "\x20" + all + noID
	setAttribute(t, "shared", defaultACL, version+owner+user5+group+mask+others)
	for to, keep := range map[string]Keep{"shared/plain": {}, "shared/kept": {Mode: true}} {
		copyAll(t, &Copier{Recursive: true, Keep: keep}, "from", to)
		for _, acl := range []struct{ path, name string }{{to, accessACL}, {to, defaultACL}, {to + "/file", accessACL}} {
			_, err := unix.Getxattr(acl.path, acl.name, nil)
			if errors.Is(err, unix.ENODATA) != keep.Mode {
				t.Errorf("reading %s of %s: %v", acl.name, acl.path, err)
			}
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
