package treecopy

import (
	"bytes"
	"slices"

	"golang.org/x/sys/unix"
)

// An Inode is all that a copy has of a file, except for its names and its content.
type Inode struct {
	Mode     uint32 // with its type
	UID, GID uint32
	Size     int64
	Modified unix.Timespec
	Xattrs   []Xattr
	Target   string // of a symbolic link
	Device   uint64 // that a device file stands for
}

// Kind returns the type of the file, such as unix.S_IFDIR.
func (i Inode) Kind() uint32 { return i.Mode & unix.S_IFMT }

// HasAttributesOf compares what SetAttributes sets, except for the size.
func (i Inode) HasAttributesOf(other Inode) bool {
	lacks := func(x Xattr) bool {
		return !slices.ContainsFunc(i.Xattrs, func(own Xattr) bool { return bytes.Equal(own.Name, x.Name) && bytes.Equal(own.Value, x.Value) })
	}
	hasXattrs := len(i.Xattrs) == len(other.Xattrs) && !slices.ContainsFunc(other.Xattrs, lacks)
	return hasXattrs && i.Mode == other.Mode && i.UID == other.UID && i.GID == other.GID && i.Modified == other.Modified
}

func (i Inode) step() step {
	return step{Mode: i.Mode, UID: i.UID, GID: i.GID, Size: i.Size, Modified: i.Modified, Xattrs: i.Xattrs, Target: []byte(i.Target), Device: i.Device}
}

// Create makes an empty file of the inode's type in an open directory. Only root can use it, until SetAttributes.
func (i Inode) Create(dir int, base string) error { return createAt(dir, base, i.step()) }

// SetAttributes follows no link, and refuses a file of another type. It needs a buffer of XattrMax.
func (i Inode) SetAttributes(dir int, base string, buffer []byte) error {
	return receiver{buffer: buffer}.finish(dir, base, i.step())
}

// IsAt reports whether an entry of an open directory has all that SetAttributes sets. It needs a buffer of XattrMax.
func (i Inode) IsAt(dir int, base string, buffer []byte) bool {
	var info unix.Stat_t
	if unix.Fstatat(dir, base, &info, unix.AT_SYMLINK_NOFOLLOW) != nil || info.Size != i.Size {
		return false
	}
	xattrs, err := XattrsAt(dir, base, buffer)
	return err == nil && i.HasAttributesOf(Inode{Mode: info.Mode, UID: info.Uid, GID: info.Gid, Modified: info.Mtim, Xattrs: xattrs})
}
