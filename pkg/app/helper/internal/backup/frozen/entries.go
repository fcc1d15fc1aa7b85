package frozen

import (
	"io/fs"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// This file lets a caller look at the manifest, and add to it. All names are relative to the view's path.

// Usage returns about how much space the entries take, without those for which skips is true.
func (v *View) Usage(skips func(name string, isDir bool) bool) (total int64) {
	counted := map[fileID]bool{}
	v.top.walk(func(n *node) bool {
		if n != v.top && skips != nil && skips(n.path(), n.isDir()) || counted[n.fileID] {
			return false
		}
		if n.links > 1 && !n.isDir() {
			counted[n.fileID] = true
		}
		total += n.usage
		return true
	})
	return total
}

// Count returns how many names of regular files and symbolic links the view has.
func (v *View) Count() (files, links int) {
	v.top.walk(func(n *node) bool {
		switch n.mode & unix.S_IFMT {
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
	n := &node{name: base, parent: parent, usage: size, mode: unix.S_IFREG | 0o600, uid: parent.uid, gid: parent.gid, links: 1}
	n.version = version{fileID: fileID{inode: uint64(v.made)}, size: size, modified: unix.NsecToTimespec(v.scanned.UnixNano())} // no device is 0
	n.copy = v.newCopy()
	parent.children = append(slices.DeleteFunc(parent.children, func(c *node) bool { return c.name == base }), n)
	slices.SortFunc(parent.children, byName)
	return os.WriteFile(n.copy.path, content, 0o600)
}
