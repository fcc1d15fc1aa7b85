// Package fstrim is the applet fstrim.
package fstrim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
)

// Main tells the disks below mounted file systems which blocks are free.
func Main(c *cli.Call) error {
	var all, verbose, dryRun, quiet bool
	o := c.Options("[MOUNTPOINT]", "fstrim -v /var\nfstrim -av")
	o.Flag(&all, 'a', "all", "trim every writable file system whose disk can discard")
	o.Flag(&dryRun, 'n', "dry-run", "trim nothing")
	o.Flag(&verbose, 'v', "verbose", "print how many bytes were trimmed")
	o.Flag(&quiet, 0, "quiet-unsupported", "a disk that cannot discard is no error")
	dirs, err := o.Parse()
	if err != nil {
		return err
	}
	if len(dirs) > 1 || all == (len(dirs) == 1) {
		return cli.Usagef("expected either one mount point or --all")
	}
	if all {
		dirs, err = writable()
	}
	mayLackDiscard := all || quiet
	for _, dir := range dirs {
		var trimmed int64
		var err error
		if !dryRun {
			trimmed, err = ext4.Trim(dir) // the ioctl is the same for all file systems
		}
		switch {
		case errors.Is(err, errors.ErrUnsupported) && mayLackDiscard, errors.Is(err, syscall.ENOTTY) && mayLackDiscard:
		case errors.Is(err, errors.ErrUnsupported), errors.Is(err, syscall.ENOTTY):
			c.Warn(cli.Cannot("trim", dir, errors.New("its file system or disk cannot discard")))
		case err != nil:
			c.Warn(err)
		case verbose && dryRun:
			_, _ = fmt.Fprintf(c.Out, "%s: 0 B (dry run) trimmed\n", dir) // the final flush reports an error
		case verbose:
			_, _ = fmt.Fprintf(c.Out, "%s: %s (%d bytes) trimmed\n", dir, size.Human(uint64(trimmed)), trimmed) // the final flush reports an error
		}
	}
	return err
}

// writable returns one mount point of each writable file system on a block device.
func writable() (dirs []string, err error) {
	mounts, err := mountinfo.Self()
	seen := map[uint64]bool{}
	for i, m := range mounts {
		hidden := slices.ContainsFunc(mounts[i+1:], func(later mountinfo.Mount) bool { return later.Path == m.Path })
		isWritable := strings.HasPrefix(m.Options, "rw") && strings.HasPrefix(m.SuperOptions, "rw")
		if strings.HasPrefix(m.Source, "/dev/") && isWritable && !hidden && !seen[m.Device] {
			dirs, seen[m.Device] = append(dirs, m.Path), true
		}
	}
	return dirs, err
}
