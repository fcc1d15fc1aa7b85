package frozen

import (
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/filechange"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
)

// This file lets a caller look at the manifest, and add to it. All names are relative to the view's path.

// Usage returns about how much space the entries take, without those for which skips is true.
func (v *View) Usage(skips func(name string, isDir bool) bool) (total int64) {
	counted := map[filechange.ID]bool{}
	v.top.walk(func(n *node) bool {
		if n != v.top && skips != nil && skips(n.path(), n.isDir()) || counted[n.ID] {
			return false
		}
		if n.links > 1 && !n.isDir() {
			counted[n.ID] = true
		}
		total += n.usage
		return true
	})
	return total
}

// Count returns how many names of regular files and symbolic links the view has.
func (v *View) Count() (files, links int) {
	v.top.walk(func(n *node) bool {
		switch n.Mode & unix.S_IFMT {
		case unix.S_IFREG:
			files++
		case unix.S_IFLNK:
			links++
		}
		return true
	})
	return files, links
}

func (v *View) find(name string) *node {
	n := v.top
	for base := range strings.SplitSeq(name, "/") {
		if n != nil && base != "." {
			n = n.child(base)
		}
	}
	return n
}

// Has reports whether the view has an entry.
func (v *View) Has(name string) bool { return v.find(name) != nil }

// List returns the entries of a directory for which matches is true.
func (v *View) List(dir string, matches func(base string, isDir bool) bool) (bases []string, err error) {
	n := v.find(dir)
	if n == nil || !n.isDir() {
		return nil, &fs.PathError{Op: "list", Path: dir, Err: fs.ErrNotExist}
	}
	for _, child := range n.children {
		if matches(child.name, child.isDir()) {
			bases = append(bases, child.name)
		}
	}
	return bases, nil
}

// Put adds or replaces a file, which only the owner of its directory may read. It comes between the last Copy and Show.
func (v *View) Put(dir, base string, content []byte) error {
	parent := v.find(dir)
	if parent == nil || !parent.isDir() {
		return &fs.PathError{Op: "write", Path: dir, Err: fs.ErrNotExist}
	}
	size := int64(len(content))
	n := &node{name: base, parent: parent, usage: size, uid: parent.uid, gid: parent.gid, links: 1}
	n.ID = filechange.ID{Inode: uint64(v.made)} // no device is 0
	n.Mode, n.Size, n.Modified = unix.S_IFREG|0o600, size, unix.NsecToTimespec(v.scanned.UnixNano())
	n.copy = v.newCopy()
	parent.children = append(slices.DeleteFunc(parent.children, func(c *node) bool { return c.name == base }), n)
	slices.SortFunc(parent.children, byName)
	return os.WriteFile(n.copy.path, content, 0o600)
}

// An Entry is one name in the manifest.
type Entry struct {
	Name string // "." for the top. It need not be UTF-8
	treecopy.Inode
	FileSystem, Number uint64 // the device and the number of its inode
	Changed            int64  // in nanoseconds
	Usage              int64
	IsSettled          bool // see package filechange
	IsRewritten        bool // it was modified long after it was created
	IsCopied           bool // the view has a copy of its content
}

// Entries returns the manifest, with each directory BEFORE its entries.
func (v *View) Entries() (all []Entry) {
	v.top.walk(func(n *node) bool {
		e := Entry{
			Name: n.path(), FileSystem: n.Device, Number: n.Inode, Changed: n.Changed, Usage: n.usage,
			IsSettled: n.IsSettled, IsRewritten: n.isRewritten, IsCopied: n.copy != nil,
		}
		e.Inode = treecopy.Inode{Mode: n.Mode, UID: n.uid, GID: n.gid, Size: n.Size, Modified: n.Modified}
		if n.rare != nil {
			packed := n.rare.device
			e.Xattrs, e.Target, e.Device = n.rare.xattrs, n.rare.target, unix.Mkdev(packed>>8&0xfff, packed&0xff|packed>>12&^0xff)
		}
		all = append(all, e)
		return true
	})
	return all
}

// Read passes on the content of a regular file as the view has it. If the file has changed since the scan, it fails
// AFTER the read, with an error for which IsChange is true. The section is of an *os.File.
func (v *View) Read(name string, read func(*io.SectionReader) error) error {
	n := v.find(name)
	if n == nil || !n.isRegular() {
		return &fs.PathError{Op: "read", Path: name, Err: fs.ErrNotExist}
	}
	file, err := v.open(n)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read

	_, _ = file.Seek(0, unix.SEEK_DATA) // see copyFile
	if err := read(io.NewSectionReader(file, 0, n.Size)); err != nil {
		return err
	}
	if n.copy != nil {
		return nil
	}
	return checkVersion(file, n)
}

func (v *View) open(n *node) (*os.File, error) {
	if n.copy != nil {
		return os.Open(n.copy.path)
	}
	return v.openInPlace(n)
}
