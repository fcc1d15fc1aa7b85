package mount

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/disk/mount"
)

// Unmount detaches file systems.
func Unmount(c *cli.Call) error {
	var all, recursive, lazy, force, readOnly, quiet, verbose, ignored bool
	var kind string
	o := c.Options("DIR|SOURCE...", "umount /mnt\numount -R /srv/root")
	o.Flag(&recursive, 'R', "recursive", "unmount recursively")
	o.Flag(&lazy, 'l', "lazy", "lazy unmount: detach now, clean up when no longer busy")
	o.Flag(&force, 'f', "force", "force unmount of an unreachable network file system")
	o.Flag(&readOnly, 'r', "read-only", "remount read-only if it is busy")
	o.Flag(&quiet, 'q', "quiet", "do not complain if it is not mounted")
	o.Flag(&all, 'a', "all", "unmount everything except pseudo file systems")
	o.Value(&kind, 't', "types", "TYPE", "with -a: only these types")
	o.Flag(&verbose, 'v', "verbose", "print what was unmounted")
	o.Flag(&ignored, 'd', "detach-loop", "ignored: loop devices are detached automatically")
	o.Flag(&ignored, 'n', "no-mtab", "ignored: there is no mtab")
	o.Flag(&ignored, 'c', "no-canonicalize", "ignored: paths are never canonicalized")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	mounts, err := mounted()
	if err != nil {
		return err
	}
	slices.Reverse(mounts) // the last one mounted goes first
	var targets []string
	switch {
	case all:
		targets = removable(mounts, kind)
	case len(operands) == 0:
		return cli.ExitWith(exitWrongCall, errors.New("missing directory; see 'umount --help'"))
	}
	for _, name := range operands {
		targets = append(targets, resolve(mounts, name, recursive)...)
	}
	flags := 0
	if lazy {
		flags |= unix.MNT_DETACH
	}
	if force {
		flags |= unix.MNT_FORCE
	}
	bad := 0
	for _, target := range targets {
		err := unix.Unmount(target, flags)
		if errors.Is(err, unix.EBUSY) && readOnly {
			err = unix.Mount("", target, "", unix.MS_REMOUNT|unix.MS_RDONLY, "")
		}
		if err != nil {
			bad++
			if !quiet || !errors.Is(err, unix.EINVAL) {
				c.Warn(explainUnmount(target, err))
			}
		} else if verbose {
			fmt.Fprintf(c.Out, "%s: %s unmounted\n", c.Name, target)
		}
	}
	switch {
	case bad > 0 && bad < len(targets) && all:
		return cli.Exit(exitSome)
	case bad > 0:
		return cli.Exit(exitFailed)
	}
	return nil
}

func explainUnmount(target string, err error) error {
	switch {
	case errors.Is(err, unix.EBUSY):
		return fmt.Errorf("cannot unmount %s: it is in use; 'umount -l' detaches it lazily", target)
	case errors.Is(err, unix.EINVAL):
		return fmt.Errorf("cannot unmount %s: it is not mounted", target)
	}
	return cli.Cannot("unmount", target, err)
}

// resolve turns what was typed into mount points. mounts has the latest first.
func resolve(mounts []mount.Entry, name string, recursive bool) []string {
	if found, ok := find(mounts, name); ok {
		name = found.Target
	}
	if !recursive {
		return []string{name}
	}
	var below []string
	for _, m := range mounts {
		if m.Target == name || strings.HasPrefix(m.Target, strings.TrimRight(name, "/")+"/") {
			below = append(below, m.Target)
		}
	}
	if below == nil {
		return []string{name} // the kernel says what is wrong with it
	}
	return below
}

func removable(mounts []mount.Entry, kind string) []string {
	var targets []string
	for _, m := range mounts {
		kernel := slices.Contains([]string{"proc", "sysfs", "devtmpfs", "devpts", "cgroup2", "securityfs"}, m.Type)
		if ofType(kind, m.Type) && (!kernel || kind != "") {
			targets = append(targets, m.Target)
		}
	}
	return targets
}
