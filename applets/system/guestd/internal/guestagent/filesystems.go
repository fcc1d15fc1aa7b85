package guestagent

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
)

// frozenFile tells a restarted agent that the hypervisor has yet to thaw the file systems.
const frozenFile = "run/guestd/frozen"

// The ioctls of linux/fs.h.
const (
	freezeRequest = 0xc0045877
	thawRequest   = 0xc0045878
	trimRequest   = 0xc0185879
)

// A fileSystem is a writable one on a block device, open at one of its mounts.
type fileSystem struct {
	mountinfo.Mount
	fd int
}

// withFileSystems calls use with each such file system once, in the order of their mounts. If
// paths is not nil, only those that are mounted at one of them count. Those that cannot be
// opened, as after a disk has failed, are left out, and unopened says why.
func (a *Agent) withFileSystems(paths []string, use func(all []fileSystem, unopened error) error) error {
	mounts, err := a.mounts()
	if err != nil {
		return err
	}
	var found []fileSystem
	var unopened error
	for _, m := range mounts {
		writable := strings.HasPrefix(m.Source, "/dev/") && slices.Contains(strings.Split(m.SuperOptions, ","), "rw")
		wanted := paths == nil || slices.Contains(paths, m.Path)
		known := slices.ContainsFunc(found, func(f fileSystem) bool { return f.Device == m.Device })
		if !writable || !wanted || known {
			continue
		}
		fd, visible, err := openMount(m)
		if err != nil {
			unopened = errors.Join(unopened, fmt.Errorf("cannot open %s: %w", m.Path, err))
		}
		if visible {
			defer func() { _ = unix.Close(fd) }()
			found = append(found, fileSystem{m, fd})
		}
	}
	return use(found, unopened)
}

// openMount opens a mounted directory, unless it is gone or another mount hides it.
func openMount(m mountinfo.Mount) (fd int, visible bool, err error) {
	var stat unix.Statx_t
	err = unix.Statx(unix.AT_FDCWD, m.Path, unix.AT_NO_AUTOMOUNT, unix.STATX_MNT_ID|unix.STATX_TYPE, &stat)
	if errors.Is(err, unix.ENOENT) {
		return 0, false, nil
	}
	if err != nil || stat.Mnt_id != uint64(m.ID) || stat.Mode&unix.S_IFMT != unix.S_IFDIR {
		return 0, false, err
	}
	fd, err = unix.Open(m.Path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	return fd, err == nil, err
}

func (a *Agent) frozen() bool {
	_, err := os.Stat(filepath.Join(a.root, frozenFile))
	return err == nil
}

func (a *Agent) freezeStatus(none) (string, error) {
	if a.frozen() {
		return "frozen", nil
	}
	return "thawed", nil
}

type freezeList struct {
	MountPoints []string `json:"mountpoints"`
}

// freeze returns how many file systems it has frozen. After an error, none is frozen.
func (a *Agent) freeze(list freezeList) (count int, err error) {
	if err := os.WriteFile(filepath.Join(a.root, frozenFile), nil, 0o600); err != nil {
		return 0, err
	}
	err = a.withFileSystems(list.MountPoints, func(all []fileSystem, unopened error) error {
		if unopened != nil {
			return unopened
		}
		// One on a loop device must write its data out before the one below it freezes.
		for _, f := range slices.Backward(all) {
			err := unix.IoctlSetInt(f.fd, freezeRequest, 0)
			frozenByOthers := errors.Is(err, unix.EBUSY)
			switch {
			case err == nil:
				count++
			case !frozenByOthers && !errors.Is(err, unix.EOPNOTSUPP):
				return fmt.Errorf("cannot freeze %s: %w", f.Path, err)
			}
		}
		return nil
	})
	if err != nil || count == 0 {
		_, thawErr := a.thaw()
		return 0, errors.Join(err, thawErr)
	}
	return count, nil
}

func (a *Agent) thawCommand(none) (int, error) { return a.thaw() }

func (a *Agent) thaw() (count int, err error) {
	err = a.withFileSystems(nil, func(all []fileSystem, _ error) (failures error) {
		for _, f := range all {
			err := unix.IoctlSetInt(f.fd, thawRequest, 0)
			notFrozen := errors.Is(err, unix.EINVAL)
			switch {
			case err == nil:
				count++
			case !notFrozen:
				failures = errors.Join(failures, fmt.Errorf("cannot thaw %s: %w", f.Path, err))
			}
		}
		return failures
	})
	if err != nil {
		return count, err
	}
	return count, os.RemoveAll(filepath.Join(a.root, frozenFile))
}

// Close waits for the running command, and thaws what the hypervisor has left frozen.
func (a *Agent) Close() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.frozen() {
		return nil
	}
	_, err := a.thaw()
	return err
}

type trimArguments struct {
	Minimum uint64 `json:"minimum"`
}

type trimResult struct {
	Paths []trimmedPath `json:"paths"`
}

type trimmedPath struct {
	Path    string  `json:"path"`
	Trimmed *uint64 `json:"trimmed,omitempty"`
	Minimum *uint64 `json:"minimum,omitempty"`
	Error   string  `json:"error,omitempty"`
}

func (a *Agent) trim(arguments trimArguments) (trimResult, error) {
	result := trimResult{Paths: []trimmedPath{}}
	err := a.withFileSystems(nil, func(all []fileSystem, _ error) error {
		for _, f := range all {
			span := &struct{ start, length, minimum uint64 }{length: math.MaxUint64, minimum: arguments.Minimum}
			path := trimmedPath{Path: f.Path, Trimmed: &span.length, Minimum: &span.minimum}
			if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(f.fd), trimRequest, uintptr(unsafe.Pointer(span))); errno != 0 {
				path = trimmedPath{Path: f.Path, Error: "cannot trim: " + errno.Error()}
			}
			result.Paths = append(result.Paths, path)
		}
		return nil
	})
	return result, err
}

type fileSystemInfo struct {
	Name       string `json:"name"`
	MountPoint string `json:"mountpoint"`
	Type       string `json:"type"`
	UsedBytes  uint64 `json:"used-bytes"`
	TotalBytes uint64 `json:"total-bytes"` // without what is reserved for root
	Disks      []none `json:"disk"`        // bus addresses, which are not reported; clients need the list
}

func (a *Agent) fileSystemInfo(none) ([]fileSystemInfo, error) {
	list := []fileSystemInfo{}
	err := a.withFileSystems(nil, func(all []fileSystem, _ error) error {
		for _, f := range all {
			var stat unix.Statfs_t
			if err := unix.Fstatfs(f.fd, &stat); err != nil {
				return fmt.Errorf("cannot get the size of %s: %w", f.Path, err)
			}
			used, available := (stat.Blocks-stat.Bfree)*uint64(stat.Frsize), stat.Bavail*uint64(stat.Frsize)
			list = append(list, fileSystemInfo{filepath.Base(f.Source), f.Path, f.Type, used, used + available, []none{}})
		}
		return nil
	})
	return list, err
}
