package quota

import (
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// reserved is the project of the directories that Reserve exempts. It has no limit.
	reserved    = 0xc0de
	inodeLimits = 4 // QIF_ILIMITS

	maxReserve = 2 << 30
)

// Reserve keeps a fifth of an ext4 filesystem, at most 2 GiB, and a fiftieth of its inodes
// free for some of its directories. It does so by limiting project 0, which is every file
// without a project. Processes with CAP_SYS_RESOURCE are not bound. The limit follows from
// what is free now, so call it at every boot.
func Reserve(mountPoint string, dirs ...string) error {
	if err := Check(mountPoint); err != nil {
		return err
	}
	for _, dir := range dirs {
		if err := Exempt(dir); err != nil {
			return fmt.Errorf("cannot set the project of %s: %w", dir, err)
		}
	}
	var disk unix.Statfs_t
	if err := unix.Statfs(mountPoint, &disk); err != nil {
		return err
	}
	var used limits
	if err := control(mountPoint, getLimits, 0, unsafe.Pointer(&used)); err != nil {
		return err
	}
	l := unreserved(disk, used)
	return control(mountPoint, setLimits, 0, unsafe.Pointer(&l))
}

// ReserveSize returns how many bytes Reserve keeps free on a filesystem of size bytes.
func ReserveSize(size uint64) uint64 { return min(size/5, maxReserve) }

// ReserveInodes returns how many of the inodes of a filesystem Reserve keeps free.
func ReserveInodes(inodes uint64) uint64 { return inodes / 50 }

// unreserved returns the limits of project 0. A limit of 0 would mean none.
func unreserved(disk unix.Statfs_t, used limits) limits {
	size := uint64(disk.Bsize)
	less := func(all, reserve uint64) uint64 { return all - min(all, reserve) }
	return limits{
		HardBlocks: max(1, less(used.Bytes+disk.Bavail*size, ReserveSize(disk.Blocks*size))/blockSize),
		HardFiles:  max(1, less(used.Files+disk.Ffree, ReserveInodes(disk.Files))),
		Valid:      blockLimits | inodeLimits,
	}
}

// Exempt lets a tree use the reserve. Nothing may write to it meanwhile. The top comes LAST
// and marks the tree as done: a file that was left behind could not be renamed.
func Exempt(dir string) error {
	if project, err := projectOf(dir); err != nil || project == reserved {
		return err
	}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && path != dir && (entry.IsDir() || entry.Type().IsRegular()) {
			_, err = set(path, reserved)
		}
		return err
	})
	if err == nil {
		_, err = set(dir, reserved)
	}
	return err
}

func projectOf(dir string) (uint32, error) {
	fd, err := unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	defer func() { _ = unix.Close(fd) }()
	var a attributes
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), getAttributes, uintptr(unsafe.Pointer(&a))); errno != 0 {
		return 0, errno
	}
	return a.Project, nil
}

// Unreserved returns how many bytes may still be written on dir's filesystem outside the
// reserve, or math.MaxInt64 if it knows of none. It is for writers whom the kernel exempts.
func Unreserved(dir string) int64 {
	var l limits
	if control(dir, getLimits, 0, unsafe.Pointer(&l)) != nil || l.HardBlocks == 0 {
		return math.MaxInt64
	}
	return max(0, int64(l.HardBlocks*blockSize)-int64(l.Bytes))
}
