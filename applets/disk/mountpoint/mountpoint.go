// Package mountpoint is the applet mountpoint.
package mountpoint

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

const exitNotMounted = 32 // as in util-linux

// Main tells whether something is mounted at a path.
func Main(c *cli.Call) error {
	var quiet, printsDevice, noFollow bool
	o := c.Options("PATH", "mountpoint -q /mnt/data || mount /mnt/data")
	o.Flag(&quiet, 'q', "quiet", "print nothing")
	o.Flag(&printsDevice, 'd', "fs-devno", "print the major and minor number of the file system")
	o.Flag(&noFollow, 0, "nofollow", "do not follow a symlink")
	paths, err := o.Parse()
	if err != nil {
		return err
	}
	if len(paths) != 1 {
		return cli.Usagef("expected one path")
	}
	flags := unix.AT_NO_AUTOMOUNT
	if noFollow {
		flags |= unix.AT_SYMLINK_NOFOLLOW
	}
	var stat unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, paths[0], flags, 0, &stat); err != nil && quiet {
		return cli.Exit(cli.ExitFailure)
	} else if err != nil {
		return cli.Cannot("access", paths[0], err)
	}
	text, code := paths[0]+" is a mountpoint", cli.ExitOK
	if stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0 {
		text, code = paths[0]+" is not a mountpoint", exitNotMounted
	} else if printsDevice {
		text, quiet = fmt.Sprintf("%d:%d", stat.Dev_major, stat.Dev_minor), false
	}
	if !quiet {
		_, _ = fmt.Fprintln(c.Out, text) // the final flush reports an error
	}
	return cli.Exit(code)
}
