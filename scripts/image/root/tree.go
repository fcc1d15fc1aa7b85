// Package root puts the root file system of the image together: a tree in memory whose
// files come from unpacked packages, from the repository and from the builder itself.
// Nothing needs root, since owners and modes exist only in the archive that Write makes.
package root

import (
	"archive/tar"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Epoch is the time of every file: nothing in the image depends on when it was built.
var Epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// A File is one entry of the tree. Everything belongs to root.
type File struct {
	Mode fs.FileMode // type and permissions
	Link string      // target of a symlink
	Data []byte      // contents, or
	From string      // the file that has them

	optional bool // a link that is left out when it leads nowhere
}

// Contents returns the bytes of a regular file.
func (f File) Contents() ([]byte, error) {
	if f.From != "" && f.Mode.IsRegular() {
		return os.ReadFile(f.From)
	}
	return f.Data, nil
}

// A Tree holds files by their path without a leading slash.
type Tree struct{ files map[string]File }

// NewTree returns a tree with nothing in it.
func NewTree() *Tree { return &Tree{map[string]File{}} }

// Put adds a file, in place of what was there, and the folders above it.
func (t *Tree) Put(name string, f File) {
	t.files[name] = f
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if _, ok := t.files[dir]; !ok {
			t.files[dir] = File{Mode: fs.ModeDir | 0o755}
		}
	}
}

// Remove takes out a file or a link.
func (t *Tree) Remove(name string) { delete(t.files, name) }

// Text adds a file that anyone may read.
func (t *Tree) Text(name string, data []byte) { t.Put(name, File{Mode: 0o644, Data: data}) }

// Symlink adds a link.
func (t *Tree) Symlink(name, target string) {
	t.Put(name, File{Mode: fs.ModeSymlink | 0o777, Link: target})
}

// Copy adds a file, link or folder (without what is in it) of this machine.
func (t *Tree) Copy(name, from string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	f := File{Mode: 0o644, From: from}
	switch {
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		t.Symlink(name, target)
		return nil
	case info.IsDir():
		f = File{Mode: fs.ModeDir | 0o755}
	case info.Mode()&0o111 != 0:
		f.Mode = 0o755
	}
	t.Put(name, f)
	return nil
}

// CopyAll adds everything below a folder, at name.
func (t *Tree) CopyAll(name, dir string) error {
	return filepath.WalkDir(dir, func(file string, _ fs.DirEntry, err error) error {
		if err != nil || file == dir {
			return err
		}
		rel, err := filepath.Rel(dir, file)
		if err != nil {
			return err
		}
		return t.Copy(path.Join(name, rel), file)
	})
}

// Names returns all paths, sorted.
func (t *Tree) Names() []string { return slices.Sorted(maps.Keys(t.files)) }

// Get returns the file at a path.
func (t *Tree) Get(name string) (File, bool) {
	f, ok := t.files[name]
	return f, ok
}

// Has tells whether there is something at a path.
func (t *Tree) Has(name string) bool {
	_, ok := t.files[name]
	return ok
}

// Resolve follows the links in a path, and returns "" when they lead nowhere.
func (t *Tree) Resolve(name string) string {
	done := ""
	rest := strings.Split(name, "/")
	for links := 0; len(rest) > 0; {
		next := path.Join(done, rest[0])
		rest = rest[1:]
		f, ok := t.files[next]
		switch {
		case next == "." || next == "" || next == "..":
			done = ""
		case !ok || links > 40:
			return ""
		case f.Link == "":
			done = next
		default:
			links++
			rest = append(strings.Split(strings.Trim(f.Link, "/"), "/"), rest...)
			if path.IsAbs(f.Link) {
				done = ""
			}
		}
	}
	return done
}

// Prune takes out the links of packages whose targets were not taken, and folders that
// only they were in.
func (t *Tree) Prune() {
	for _, name := range t.Names() {
		for f := t.files[name]; f.optional && t.Resolve(name) == "" || f.Mode.IsDir() && t.empty(name); f = t.files[name] {
			delete(t.files, name)
			name = path.Dir(name)
		}
	}
}

func (t *Tree) empty(dir string) bool {
	for name := range t.files {
		if strings.HasPrefix(name, dir+"/") {
			return false
		}
	}
	return true
}

// Write writes the tree as a tar archive. The same tree always gives the same bytes.
func (t *Tree) Write(w io.Writer) error { return t.WriteOrdered(w, nil) }

// WriteOrdered is Write with some of the tree's files, and the directories above them, first.
func (t *Tree) WriteOrdered(w io.Writer, first []string) error {
	isFirst := map[string]bool{}
	for _, name := range first {
		for ; name != "."; name = path.Dir(name) {
			isFirst[name] = true
		}
	}
	front := slices.DeleteFunc(t.Names(), func(name string) bool { return !isFirst[name] })
	rest := slices.DeleteFunc(t.Names(), func(name string) bool { return isFirst[name] })
	archive := tar.NewWriter(w)
	// Without an entry, mkfs.erofs would let everybody write to the top directory.
	if err := (File{Mode: fs.ModeDir | 0o755}).write(archive, ""); err != nil {
		return fmt.Errorf("cannot archive the top directory: %w", err)
	}
	for _, name := range slices.Concat(front, rest) {
		if err := t.files[name].write(archive, name); err != nil {
			return fmt.Errorf("cannot archive %s: %w", name, err)
		}
	}
	return archive.Close()
}

func (f File) write(archive *tar.Writer, name string) error {
	head := &tar.Header{Name: "./" + name, Mode: int64(f.Mode.Perm()), ModTime: Epoch, Format: tar.FormatPAX}
	for bit, mode := range map[fs.FileMode]int64{fs.ModeSetuid: 0o4000, fs.ModeSetgid: 0o2000, fs.ModeSticky: 0o1000} {
		if f.Mode&bit != 0 {
			head.Mode |= mode
		}
	}
	var data io.Reader
	switch {
	case f.Mode.IsDir():
		head.Typeflag = tar.TypeDir
	case f.Link != "":
		head.Typeflag, head.Linkname = tar.TypeSymlink, f.Link
	case f.From != "":
		from, err := os.Open(f.From)
		if err != nil {
			return err
		}
		defer from.Close()
		info, err := from.Stat()
		if err != nil {
			return err
		}
		head.Typeflag, head.Size, data = tar.TypeReg, info.Size(), from
	default:
		head.Typeflag, head.Size, data = tar.TypeReg, int64(len(f.Data)), strings.NewReader(string(f.Data))
	}
	if err := archive.WriteHeader(head); err != nil || data == nil {
		return err
	}
	_, err := io.Copy(archive, data)
	return err
}
