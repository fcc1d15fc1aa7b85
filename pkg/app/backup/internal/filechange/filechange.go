// Package filechange decides whether a file has changed, without reading it. Packages treecopy, frozen and savepoint
// call it, on a node or on a host that an application moves in from.
//
// Equal times alone prove nothing. A write may fall into the same tick of the file system's clock as the write before it.
// A write through mmap sets the change time only if its page was clean, and on tmpfs a page never becomes clean again.
//
// So all rests on one rule. A file is settled if it was last changed some time BEFORE its file system was synced, and
// that file system is ext4, XFS or btrfs. Each later write then gives it another change time. A file that is not settled
// counts as changed.
package filechange

import (
	"time"

	"golang.org/x/sys/unix"
)

// Granularity is the most by which a file's change time may be earlier than its last write.
const Granularity = 2 * time.Second

// An ID is the same for all hard links to a file.
type ID struct{ Device, Inode uint64 }

// A Version is what stat(2) tells of a file's state.
type Version struct {
	ID
	Mode     uint32
	Size     int64
	Modified unix.Timespec
	Changed  int64 // in nanoseconds
}

// VersionOf takes the result of stat(2).
func VersionOf(info *unix.Stat_t) Version {
	return Version{ID: ID{info.Dev, info.Ino}, Mode: info.Mode, Size: info.Size, Modified: info.Mtim, Changed: info.Ctim.Nano()}
}

// A Stamp is the version at which a file was read. Its zero value matches no file.
type Stamp struct {
	Version
	IsSettled bool
}

// IsUnchanged reports whether it is certain that nothing has written to a file since it got a stamp.
func IsUnchanged(earlier Stamp, now Version) bool {
	return earlier.IsSettled && earlier.Version == now
}

// A Barrier settles the files that are older than itself, on the file systems that it has synced. Its zero value settles none.
type Barrier struct {
	before  time.Time
	devices map[uint64]bool // those that it has met, and whether it has synced them
}

// NewBarrier takes a time that is at least Granularity ago.
func NewBarrier(before time.Time) Barrier { return Barrier{before, map[uint64]bool{}} }

// Sync cleans all pages of an open file's file system, once for each device. It must come BEFORE any file there is read.
func (b Barrier) Sync(fd int, device uint64) error {
	if _, isKnown := b.devices[device]; isKnown {
		return nil
	}
	b.devices[device] = false
	if !IsTrusted(fd) {
		return nil
	}
	if err := unix.Syncfs(fd); err != nil {
		return err
	}
	b.devices[device] = true
	return nil
}

// Stamp says whether a version is settled.
func (b Barrier) Stamp(v Version) Stamp {
	return Stamp{Version: v, IsSettled: b.devices[v.Device] && v.Changed < b.before.UnixNano()}
}

// IsTrusted reports whether the change times and inode numbers of an open file's file system can be trusted.
func IsTrusted(fd int) bool {
	var system unix.Statfs_t
	if unix.Fstatfs(fd, &system) != nil {
		return false
	}
	switch uint32(system.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC:
		return true
	}
	return false
}
