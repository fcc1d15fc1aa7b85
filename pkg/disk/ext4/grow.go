//go:build !client

package ext4

import (
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// resize is EXT4_IOC_RESIZE_FS, which takes the new number of blocks.
const resize = 0x40086610

// Grow fits the file system mounted at dir to a partition of size bytes. It is quick: the
// kernel prepares the new inode tables later, while the system runs. A file system that
// has the size already keeps it. In both cases the backup superblocks are usable afterwards.
func Grow(dir string, size int64) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	var stat unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &stat); err != nil {
		return fmt.Errorf("cannot grow the file system at %s: %w", dir, err)
	}
	blocks := uint64(size / stat.Bsize)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), resize, uintptr(unsafe.Pointer(&blocks))); errno != 0 {
		return fmt.Errorf("cannot grow the file system at %s to %d blocks: %w", dir, blocks, errno)
	}
	return fixMountedBackups(dir)
}
