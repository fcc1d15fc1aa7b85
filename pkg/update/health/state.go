package health

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/quota"
)

// A State is what a running node knows of its STATE partition. The zero State is that of a
// node without one, and has no problems: the check 10-state reports that case.
type State struct {
	device     string
	errors     int
	unwritable error

	size, free         uint64 // in bytes; free leaves out what is reserved for kvd and the node
	inodes, freeInodes uint64
}

// ReadState examines the file system at /var. It needs no privileges, and works in a sandbox in
// which only /var/lib/corebox is writable.
func ReadState() (State, error) {
	const dir, writableDir = "/var", "/var/lib/corebox"
	mounts, err := mountinfo.Self()
	if err != nil {
		return State{}, fmt.Errorf("cannot list the mounts: %w", err)
	}
	mount, found := lists.Find(mounts, func(m mountinfo.Mount) bool { return m.Path == dir && m.Type == "ext4" })
	if !found {
		return State{}, nil
	}
	s := State{device: mount.Source, unwritable: probe(writableDir)}
	s.errors, err = ext4.Errors(mount.Device)
	if err != nil {
		return State{}, fmt.Errorf("cannot examine STATE: %w", err)
	}
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return State{}, fmt.Errorf("cannot examine STATE: %w", err)
	}
	s.size, s.free = disk.Blocks*uint64(disk.Bsize), disk.Bavail*uint64(disk.Bsize)
	s.inodes, s.freeInodes = disk.Files, disk.Ffree
	if slices.Contains(strings.Split(mount.SuperOptions, ","), "prjquota") {
		s.free -= min(s.free, quota.ReserveSize(s.size))
	}
	return s, nil
}

// probe creates a file without a name, and returns an error that the file system is to blame
// for. Lack of space is Full's concern.
func probe(dir string) error {
	fd, err := unix.Open(dir, unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if errors.Is(err, fs.ErrPermission) {
		fd, err = unix.Open("/var/tmp", unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	}
	switch {
	case err == nil:
		return unix.Close(fd)
	case errors.Is(err, unix.EROFS), errors.Is(err, unix.EIO), errors.Is(err, unix.EUCLEAN), errors.Is(err, unix.EBADMSG):
		return err
	}
	return nil
}

// Damaged returns an error, with the next step, if STATE has errors or cannot be written to.
func (s State) Damaged() error {
	switch {
	case s.errors > 0:
		return fmt.Errorf("STATE (%s) has file system errors; run 'sudo reboot', and the next boot checks it", s.device)
	case s.unwritable != nil:
		return fmt.Errorf("STATE (%s) cannot be written to: %v; look for disk errors in 'sudo dmesg', and run 'sudo reboot'", s.device, s.unwritable)
	}
	return nil
}

// Full returns an error, with the next step, if less than 5% of STATE's space or inodes is
// left. On a large disk, 5 GiB of space are enough.
func (s State) Full() error {
	const next = "'sudo du -xh -d 2 /var' shows what uses it, and 'box system prune' removes unused images"
	switch {
	case s.free < min(s.size/20, 5<<30):
		return fmt.Errorf("STATE (%s) is nearly full: %d of %d MiB are available; %s", s.device, s.free>>20, s.size>>20, next)
	case s.freeInodes < s.inodes/20:
		return fmt.Errorf("STATE (%s) is nearly full: %d of %d inodes are available; %s", s.device, s.freeInodes, s.inodes, next)
	}
	return nil
}
