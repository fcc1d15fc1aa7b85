// Package quota limits what a folder may take of its disk, with the project quotas of ext4
// and XFS: every file below it carries a number, and the kernel counts the blocks of that
// number. The engine gives each container that asks for it one.
package quota

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ErrNone says that a file system keeps no project quotas.
var ErrNone = errors.New("its file system has no project quotas: it must be ext4, created with 'mkfs.ext4 -O quota,project', or XFS, and mounted with prjquota")

// attributes is struct fsxattr of linux/fs.h.
type attributes struct {
	Flags, ExtentSize, Extents, Project, CowExtentSize uint32
	_                                                  [8]byte
}

const (
	getAttributes = 0x801c581f // FS_IOC_FSGETXATTR
	setAttributes = 0x401c5820 // FS_IOC_FSSETXATTR
	inherit       = 0x200      // FS_XFLAG_PROJINHERIT: what is made in a folder gets its number
)

// limits is struct if_dqblk of linux/quota.h. A block has 1024 bytes.
type limits struct {
	HardBlocks, SoftBlocks, Bytes, HardFiles, SoftFiles, Files, BlockTime, FileTime uint64
	Valid                                                                           uint32
	_                                                                               uint32
}

const (
	getLimits   = 0x800007 // Q_GETQUOTA
	setLimits   = 0x800008 // Q_SETQUOTA
	getState    = 0x5805   // Q_XGETQSTAT
	enforced    = 1 << 5   // FS_QUOTA_PDQ_ENFD
	ofProjects  = 2        // PRJQUOTA
	blockLimits = 1        // QIF_BLIMITS
	blockSize   = 1024
)

// control calls quotactl_fd(2), of Linux 5.14.
func control(dir string, command uint32, project uint32, data unsafe.Pointer) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	_, _, errno := unix.Syscall6(unix.SYS_QUOTACTL_FD, f.Fd(), uintptr(command<<8|ofProjects), uintptr(project), uintptr(data), 0, 0)
	switch errno {
	case 0:
		return nil
	case unix.ESRCH, unix.ENOSYS, unix.ENOTSUP, unix.EINVAL:
		return ErrNone
	}
	return errno
}

// Check says why there can be no limit on a folder: ErrNone, mostly. A file system may count
// and not care.
func Check(dir string) error {
	var state struct { // the beginning of struct fs_quota_stat, linux/dqblk_xfs.h
		_     uint16
		Flags uint16
		_     [124]byte
	}
	if err := control(dir, getState, 0, unsafe.Pointer(&state)); err != nil {
		return err
	}
	if state.Flags&enforced == 0 {
		return ErrNone
	}
	return nil
}

// Limit lets all that is in folders of one file system take so many bytes together. 0 is no
// limit. The number of the project has to be another one for each limit.
func Limit(project uint32, bytes int64, dirs ...string) error {
	l := limits{HardBlocks: uint64(bytes+blockSize-1) / blockSize, Valid: blockLimits}
	for _, dir := range dirs {
		if err := control(dir, setLimits, project, unsafe.Pointer(&l)); err != nil {
			return fmt.Errorf("cannot limit %s: %w", dir, err)
		}
		if err := number(dir, project); err != nil {
			return fmt.Errorf("cannot limit %s: %w", dir, err)
		}
	}
	return nil
}

// Release forgets the limit of a project whose files are gone, or go now.
func Release(project uint32, dir string) error {
	l := limits{Valid: blockLimits}
	return control(dir, setLimits, project, unsafe.Pointer(&l))
}

// Used returns how many bytes the files of a project take.
func Used(project uint32, dir string) (int64, error) {
	var l limits
	err := control(dir, getLimits, project, unsafe.Pointer(&l))
	return int64(l.Bytes), err
}

// ProjectOf returns the project of what is created in a directory, which is 0 on a file system without projects.
// A file of another project cannot be renamed or linked into that directory.
func ProjectOf(dir string) uint32 {
	f, err := os.Open(dir)
	if err != nil {
		return 0
	}
	defer f.Close()
	var a attributes
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), getAttributes, uintptr(unsafe.Pointer(&a)))
	if errno != 0 || a.Flags&inherit == 0 {
		return 0
	}
	return a.Project
}

// Transfer makes a regular file or a directory count for a project. The entries of a directory stay in theirs.
func Transfer(path string, project uint32) error {
	_, err := set(path, project)
	return err
}

// number gives a folder, and what is in it already, the number of a project. Links and
// devices take no blocks and keep theirs.
func number(dir string, project uint32) error {
	if has, err := set(dir, project); has || err != nil {
		return err
	}
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && path != dir && (entry.IsDir() || entry.Type().IsRegular()) {
			_, err = set(path, project)
		}
		return err
	})
}

// set numbers one file, and says whether it had this number before.
func set(path string, project uint32) (has bool, err error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false, err
	}
	var a attributes
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), getAttributes, uintptr(unsafe.Pointer(&a))); errno != 0 {
		return false, errno
	}
	flags := a.Flags
	if info.IsDir() {
		flags |= inherit
	}
	if a.Project == project && a.Flags == flags {
		return true, nil
	}
	a.Project, a.Flags = project, flags
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), setAttributes, uintptr(unsafe.Pointer(&a))); errno != 0 {
		return false, errno
	}
	return false, nil
}
