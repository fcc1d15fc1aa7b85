package hostpath

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

// Look returns the file system that a path is on now. The path need not exist, and has no symbolic links.
func (all Points) Look(name string) datarecord.Disk {
	disk := datarecord.Disk{MountPoint: all.Of(name), IsBlank: isBlank(name)}
	var root unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, disk.MountPoint, 0, unix.STATX_BTIME, &root)
	if err == nil && root.Mask&unix.STATX_BTIME != 0 {
		disk.Created = root.Btime.Sec
	}
	return disk
}

// isBlank is false in doubt. It does not count the directory that mkfs leaves.
func isBlank(name string) bool {
	dir, err := os.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	defer func() { _ = dir.Close() }() // it was only read
	names, err := dir.Readdirnames(2)
	return errors.Is(err, io.EOF) || slices.Equal(names, []string{"lost+found"})
}

// FindGap returns why a deployed service must not start now. It calls points only if the service has data in a path of the node.
// A record that cannot be read prevents no start, and the node's planner reports it.
func FindGap(l projectdir.Local, service string, points func() (Points, error)) (gap datarecord.Gap, err error) {
	record, _ := datarecord.ReadWithDebt(l, service)
	gap = record.Gap(func(path string) datarecord.Disk {
		var all Points
		all, err = points()
		if err != nil {
			return datarecord.Disk{}
		}
		return all.Look(path)
	})
	return gap, err
}
