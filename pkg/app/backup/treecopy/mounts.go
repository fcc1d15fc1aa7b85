package treecopy

import (
	"os"

	"golang.org/x/sys/unix"
)

// LostAndFound, at the top of a mount point, belongs to the file system and is not copied. Programs expect to
// find it among their data, so it also has what is staged for that mount point, and what that has replaced.
const LostAndFound = "lost+found"

// IsMountPoint reports whether no file can be renamed between a path and its directory. So it also counts a subvolume of
// btrfs, and the top of an encrypted tree. It is false for a path that does not exist.
func IsMountPoint(name string) bool {
	var info, above unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, name, 0, unix.STATX_TYPE, &info) != nil {
		return false
	}
	if info.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		return true
	}
	if info.Mode&unix.S_IFMT != unix.S_IFDIR || unix.Statx(unix.AT_FDCWD, name+"/..", 0, 0, &above) != nil {
		return false
	}
	isSubvolume := info.Dev_major != above.Dev_major || info.Dev_minor != above.Dev_minor
	return isSubvolume || (info.Attributes^above.Attributes)&unix.STATX_ATTR_ENCRYPTED != 0
}

// Attributes reads the attributes of a directory, and returns a function that gives them to another directory.
func Attributes(dir string) (set func(dir string) error, err error) {
	var info unix.Stat_t
	if err := unix.Lstat(dir, &info); err != nil {
		return nil, err
	}
	r := receiver{buffer: make([]byte, XattrMax)}
	xattrs, err := readXattrs(dir, r.buffer)
	return func(dir string) error {
		file, err := os.Open(dir)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }() // it was only read
		return r.finish(int(file.Fd()), ".", step{Mode: info.Mode, UID: info.Uid, GID: info.Gid, Modified: info.Mtim, Xattrs: xattrs})
	}, err
}
