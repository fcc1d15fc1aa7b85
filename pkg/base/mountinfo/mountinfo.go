// Package mountinfo reads what is mounted where, as proc(5) describes it for
// /proc/self/mountinfo. df, mount and findmnt start from it.
package mountinfo

import (
	"fmt"
	"io"
	"os"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// A Mount is one line.
type Mount struct {
	ID, Parent   int
	Device       uint64 // st_dev of the files on it
	Root         string // the directory of the file system that is mounted: not / for bind mounts
	Path         string // where
	Options      string // of this mount: ro, nosuid, ...
	Type         string // ext4, tmpfs, ...
	Source       string // /dev/vda1, tmpfs, ...
	SuperOptions string // of the file system
}

// Self returns what this process sees mounted, in the order it was mounted.
func Self() ([]Mount, error) {
	f, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return Parse(f)
}

// Parse reads lines of mountinfo.
func Parse(r io.Reader) ([]Mount, error) {
	infos, err := mountinfo.GetMountsFromReader(r, nil)
	if err != nil {
		return nil, fmt.Errorf("cannot read mountinfo: %w", err)
	}
	var mounts []Mount
	for _, m := range infos {
		mounts = append(mounts, Mount{
			ID: m.ID, Parent: m.Parent, Device: unix.Mkdev(uint32(m.Major), uint32(m.Minor)),
			Root: m.Root, Path: m.Mountpoint, Options: m.Options,
			Type: m.FSType, Source: m.Source, SuperOptions: m.VFSOptions,
		})
	}
	return mounts, nil
}
