package tree

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// made has a directory with files, a link to a file, a link up and a dangling link.
func made(t *testing.T) string {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, sub := range []string{"top/a/b", "top/c"} {
		if err := os.MkdirAll(sub, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile("top/a/file", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for link, target := range map[string]string{"top/c/up": "..", "top/c/lost": "nowhere", "entry": "top", "top/c/file": "../a/file"} {
		if err := os.Symlink(target, link); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestWalk(t *testing.T) {
	made(t)
	for _, test := range []struct {
		links     Links
		from      string
		want, bad string
	}{
		{Physical, "top", "top top/a top/a/b top/a/file top/c top/c/file top/c/lost top/c/up", ""},
		{Physical, "top/", "top/ top/a top/a/b top/a/file top/c top/c/file top/c/lost top/c/up", ""},
		{Physical, "entry", "entry", ""},
		{Operands, "entry", "entry entry/a entry/a/b entry/a/file entry/c entry/c/file entry/c/lost entry/c/up", ""},
		{Logical, "top", "top top/a top/a/b top/a/file top/c top/c/file top/c/lost", "cannot follow top/c/up: directory loop back to top"},
		{Physical, "gone", "", "cannot find gone: no such file or directory"},
	} {
		var before, after, bad []string
		w := Walk{Links: test.links,
			Visit:  func(f *File) error { before = append(before, f.Path); return nil },
			Leave:  func(f *File) error { after = append(after, f.Path); return nil },
			Failed: func(_ *File, err error) { bad = append(bad, err.Error()) },
		}
		if err := w.From(test.from); err != nil {
			t.Fatal(err)
		}
		if len(after) > 0 && after[len(after)-1] != test.from {
			t.Errorf("%s was not left last: %q", test.from, after)
		}
		slices.Sort(before)
		slices.Sort(after)
		if got := strings.Join(before, " "); got != test.want || !slices.Equal(before, after) {
			t.Errorf("walk %d of %s:\n got %s\nleft %s\nwant %s", test.links, test.from, got, after, test.want)
		}
		if got := strings.Join(bad, "\n"); got != test.bad {
			t.Errorf("walk %d of %s failed with %q, want %q", test.links, test.from, got, test.bad)
		}
	}
}

func TestSkipAndStop(t *testing.T) {
	made(t)
	stop := errors.New("enough")
	var seen []string
	w := Walk{Visit: func(f *File) error {
		seen = append(seen, f.Path)
		if f.Depth == 1 {
			return fs.SkipDir
		}
		return nil
	}}
	if err := w.From("top"); err != nil || len(seen) != 3 {
		t.Errorf("skipping every directory: %q, %v", seen, err)
	}
	w.Visit = func(*File) error { return stop }
	if err := w.From("top"); err != stop {
		t.Errorf("the walk ended with %v", err)
	}
}

// A path may have 4096 bytes; a tree may be deeper.
func TestDeep(t *testing.T) {
	const depth = 300
	name := strings.Repeat("d", 50)
	dir, err := unix.Open(t.TempDir(), unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	top := dir
	for range depth {
		if err == nil {
			err = unix.Mkdirat(dir, name, 0o755)
		}
		if err == nil {
			dir, err = unix.Openat(dir, name, unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	deepest := 0
	w := Walk{
		Visit:  func(f *File) error { deepest = max(deepest, f.Depth); return nil },
		Leave:  func(f *File) error { return unix.Unlinkat(f.Dir, f.Name, unix.AT_REMOVEDIR) },
		Failed: func(_ *File, err error) { t.Error(err) },
	}
	if err := unix.Fchdir(top); err != nil {
		t.Fatal(err)
	}
	defer os.Chdir("/")
	if err := w.From(name); err != nil || deepest != depth-1 {
		t.Errorf("the walk went %d deep and ended with %v", deepest, err)
	}
	if left, _ := filepath.Glob("*"); len(left) > 0 {
		t.Errorf("%d directories are left", len(left))
	}
}
