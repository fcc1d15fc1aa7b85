// Package treecopy copies a file or a directory that is in use, in several passes over one stream.
// Each pass sends only the blocks that have changed since the pass before. The last pass must come
// AFTER all writers have stopped, and only then is the copy exact: content, holes, hard links,
// owners, modes, extended attributes and modification times. Sockets are left out.
// A pass reads each file again, unless package filechange proves it unchanged.
//
// The source remembers what it has sent, so the receiver says nothing, and a copy cannot be resumed.
// Neither side follows a symbolic link. It runs in the helper process. Package session calls it for moves,
// and backups, restores and savepoints use it too.
package treecopy

import (
	"bytes"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

const blockSize = 128 << 10

// A step is a line of JSON.
type step struct {
	Verb   verb
	Path   []byte `json:",omitempty"` // "." is the top. It need not be UTF-8
	Target []byte `json:",omitempty"` // of a link

	Mode     uint32        `json:",omitempty"`
	UID, GID uint32        `json:",omitempty"`
	Device   uint64        `json:",omitempty"`
	Modified unix.Timespec `json:",omitzero"`
	Xattrs   []Xattr       `json:",omitempty"`

	Offset int64 `json:",omitempty"`
	Size   int64 `json:",omitempty"`
}

type verb string

const (
	remove   verb = "remove"
	create   verb = "create" // an empty file of the type in Mode, in the place of whatever is there
	hardLink verb = "link"   // likewise
	write    verb = "write"  // Size bytes follow the line
	finish   verb = "finish" // sets the size and the attributes
	endPass  verb = "end"
)

// An Xattr is an extended attribute.
type Xattr struct{ Name, Value []byte }

// inDir names a file for the calls that take no directory.
func inDir(dir int, base string) string { return fmt.Sprintf("/proc/self/fd/%d/%s", dir, base) }

// XattrMax is the kernel's limit for a value, and for a list of names.
const XattrMax = 64 << 10

// xattrNames needs a buffer of XattrMax.
func xattrNames(file string, buffer []byte) (names [][]byte, err error) {
	size, err := unix.Llistxattr(file, buffer[:XattrMax])
	if errors.Is(err, unix.ENOTSUP) {
		return nil, nil
	}
	if err != nil || size == 0 {
		return nil, err
	}
	return bytes.Split(bytes.Clone(buffer[:size-1]), []byte{0}), nil
}

func readXattrs(file string, buffer []byte) (all []Xattr, err error) {
	names, err := xattrNames(file, buffer)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		size, err := unix.Lgetxattr(file, string(name), buffer[:XattrMax])
		if err != nil {
			return nil, err
		}
		all = append(all, Xattr{name, bytes.Clone(buffer[:size])})
	}
	return all, nil
}

// XattrsAt returns the extended attributes of an entry in an open directory. It needs a buffer of XattrMax.
func XattrsAt(dir int, base string, buffer []byte) ([]Xattr, error) {
	return readXattrs(inDir(dir, base), buffer)
}
