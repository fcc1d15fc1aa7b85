//go:build !client

package ext4

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// fitrim is the ioctl FITRIM, which takes a trimRange.
const fitrim = 0xc0185879

type trimRange struct{ start, length, minimum uint64 }

// Trim tells the disk below the file system at dir which blocks are free, and returns how many
// bytes those are. If the disk cannot discard, the error wraps errors.ErrUnsupported.
func Trim(dir string) (int64, error) {
	f, err := os.Open(dir)
	if err != nil {
		return 0, fmt.Errorf("cannot trim: %w", err)
	}
	defer func() { _ = f.Close() }()
	r := trimRange{length: math.MaxUint64}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fitrim, uintptr(unsafe.Pointer(&r)))
	if errno != 0 {
		return 0, fmt.Errorf("cannot trim %s: %w", dir, errno)
	}
	return int64(r.length), nil
}

// Errors returns how many errors the kernel has recorded on the file system with a device
// number since e2fsck last checked it. It needs no privileges, and reads nothing from the disk.
func Errors(device uint64) (int, error) {
	name, err := deviceName(device)
	if err != nil {
		return 0, err
	}
	text, err := os.ReadFile("/sys/fs/ext4/" + name + "/errors_count")
	if err != nil {
		return 0, fmt.Errorf("cannot read the error count: %w", err)
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

// deviceName returns the kernel's name of a block device, such as vda6.
func deviceName(device uint64) (string, error) {
	target, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(device), unix.Minor(device)))
	if err != nil {
		return "", fmt.Errorf("cannot find the block device: %w", err)
	}
	return filepath.Base(target), nil
}

// fixMountedBackups is FixBackups for the file system that is mounted at dir.
func fixMountedBackups(dir string) error {
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return fmt.Errorf("cannot stat %s: %w", dir, err)
	}
	name, err := deviceName(stat.Dev)
	if err != nil {
		return err
	}
	device, err := os.OpenFile("/dev/"+name, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("cannot update the backup superblocks: %w", err)
	}
	defer func() { _ = device.Close() }()
	return FixBackups(device)
}
