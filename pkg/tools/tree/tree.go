// Package tree visits a file and all that is below it, for the tools that work on whole
// trees: find, du, rm, cp, chmod, chown.
//
// It goes from directory to directory by descriptor, never by path. So a tree may be
// deeper than a path can be long, and nobody can lead `rm -r` out of a tree by putting
// a symlink where a directory was.
package tree

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/plainfile"
)

// Links says which symlinks are followed.
type Links int

// The three policies that POSIX tools know.
const (
	Physical Links = iota // -P: none
	Operands              // -H: the path that the walk begins with
	Logical               // -L: all
)

// A Walk says how to go through a tree and what to do on the way.
type Walk struct {
	Links     Links
	OneDevice bool // visit a directory on another file system, but not what is in it

	// Visit comes BEFORE the contents of a directory, Leave after; for other files one
	// follows the other. fs.SkipDir from Visit passes over the contents and Leave. Any
	// other error ends the walk. Both may be nil.
	// A symlink that leads back to a directory above is told to Failed only.
	Visit, Leave func(*File) error
	// Failed hears of what cannot be read. The walk goes on, and Leave is still called
	// for a directory that cannot be opened.
	Failed func(*File, error)

	above []*File // directories that lead to the present one
}

// From walks the tree that path names. The error is the one that ended it.
func (w *Walk) From(path string) error {
	w.above = nil
	f := &File{Path: path, Name: path, Dir: unix.AT_FDCWD, follow: w.Links != Physical}
	if _, err := f.Stat(); err != nil {
		w.Failed(f, fmt.Errorf("cannot find %s: %w", path, err))
		return nil
	}
	return w.file(f)
}

func (w *Walk) file(f *File) error {
	if above := w.loop(f); above != nil {
		w.Failed(f, fmt.Errorf("cannot follow %s: directory loop back to %s", f.Path, above.Path))
		return nil
	}
	if w.Visit != nil {
		if err := w.Visit(f); errors.Is(err, fs.SkipDir) {
			return nil
		} else if err != nil {
			return err
		}
	}
	if f.Kind() == unix.S_IFDIR && !(w.OneDevice && w.Elsewhere(f)) {
		if err := w.contents(f); err != nil {
			return err
		}
	}
	if w.Leave != nil {
		return w.Leave(f)
	}
	return nil
}

// Elsewhere says whether a file that is being visited is on another file system than the
// path that the walk began with.
func (w *Walk) Elsewhere(f *File) bool {
	stat, err := f.Stat()
	return err == nil && len(w.above) > 0 && stat.Dev != w.above[0].stat.Dev
}

// loop returns the directory above that f is once more, by way of a symlink.
func (w *Walk) loop(f *File) *File {
	if w.Links != Logical || f.Kind() != unix.S_IFDIR {
		return nil
	}
	stat, err := f.Stat()
	for _, dir := range w.above {
		if err == nil && dir.stat.Ino == stat.Ino && dir.stat.Dev == stat.Dev {
			return dir
		}
	}
	return nil
}

func (w *Walk) contents(f *File) error {
	flags := unix.O_RDONLY | unix.O_DIRECTORY | unix.O_CLOEXEC
	if !f.follow {
		flags |= unix.O_NOFOLLOW
	}
	fd, err := unix.Openat(f.Dir, f.Name, flags, 0)
	if err != nil {
		w.Failed(f, fmt.Errorf("cannot open %s: %w", f.Path, err))
		return nil
	}
	defer func() { _ = unix.Close(fd) }() // it was only read

	w.above = append(w.above, f)
	defer func() { w.above = w.above[:len(w.above)-1] }()
	prefix := f.Path
	if !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	var child File
	for entry, err := range plainfile.Entries(fd) {
		if err != nil {
			w.Failed(f, fmt.Errorf("cannot read %s: %w", f.Path, err))
			break
		}
		path := prefix + string(entry.Name)
		child = File{Path: path, Name: path[len(prefix):], Dir: fd, Depth: f.Depth + 1, follow: w.Links == Logical, kind: entry.Kind}
		if err := w.file(&child); err != nil {
			return err
		}
	}
	return nil
}
