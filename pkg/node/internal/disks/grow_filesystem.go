//go:build !client

package disks

import (
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/ext4"
)

// filesystemGrowers fit the file system that is mounted at dir to a device of some bytes.
func filesystemGrowers() map[string]func(dir string, size int64) error {
	return map[string]func(string, int64) error{"ext4": ext4.Grow, "xfs": growXFS}
}

func filesystemSize(dir string) (uint64, error) {
	var stat unix.Statfs_t
	err := unix.Statfs(dir, &stat)
	return stat.Blocks * uint64(stat.Bsize), err
}

func growXFS(dir string, size int64) error {
	const getGeometry, growData = 0x80705864, 0x4010586e // XFS_IOC_FSGEOMETRY_V1, XFS_IOC_FSGROWFSDATA
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	var geometry struct {
		blockSize    uint32
		_            [6]uint32
		inodePercent uint32
		blocks       uint64
		_            [72]byte
	}
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), getGeometry, uintptr(unsafe.Pointer(&geometry))); errno != 0 {
		return fmt.Errorf("cannot read the geometry of the file system: %w", errno)
	}
	request := struct {
		blocks       uint64
		inodePercent uint32
	}{uint64(size) / uint64(geometry.blockSize), geometry.inodePercent}
	if request.blocks <= geometry.blocks { // the kernel would shrink it
		return nil
	}
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), growData, uintptr(unsafe.Pointer(&request))); errno != 0 {
		return fmt.Errorf("cannot extend the file system to %d blocks: %w", request.blocks, errno)
	}
	return nil
}
