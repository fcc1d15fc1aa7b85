// Package losetup is the applet losetup.
package losetup

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/applets/internal/columns"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/disk/mount"
)

type tool struct {
	config                                           unix.LoopConfig
	table                                            columns.Options
	associated                                       string
	find, show, all, list, detach, detachAll, resize bool
}

func (t *tool) options(c *cli.Call) *cli.Options {
	flag := func(bit uint32) func(string) error {
		return func(value string) error {
			if value == "" || value == "on" {
				t.config.Info.Flags |= bit
			} else if value != "off" {
				return errors.New("expected on or off")
			}
			return nil
		}
	}
	bytes := func(n *uint64) func(string) error {
		return func(text string) (err error) { *n, err = size.Parse(text); return err }
	}
	o := c.Options("[DEVICE] [FILE]", "losetup -fP --show disk.raw\nlosetup -d /dev/loop0")
	o.Flag(&t.find, 'f', "find", "use the first free device; without FILE, print it")
	o.Flag(&t.show, 0, "show", "print the device after attaching")
	o.Func(bytes(&t.config.Info.Offset), 'o', "offset", "SIZE", "start at this offset in FILE")
	o.Func(bytes(&t.config.Info.Sizelimit), 0, "sizelimit", "SIZE", "use at most SIZE bytes")
	o.Value(&t.config.Size, 'b', "sector-size", "N", "logical sector size")
	o.Func(flag(unix.LO_FLAGS_READ_ONLY), 'r', "read-only", "", "attach read-only")
	o.Func(flag(unix.LO_FLAGS_PARTSCAN), 'P', "partscan", "", "create devices for the partitions")
	o.Func(flag(unix.LO_FLAGS_DIRECT_IO), 0, "direct-io", "[on|off]", "bypass the page cache")
	o.Flag(&t.detach, 'd', "detach", "detach the devices")
	o.Flag(&t.detachAll, 'D', "detach-all", "detach all devices")
	o.Flag(&t.resize, 'c', "set-capacity", "reread the size of the file")
	o.Flag(&t.all, 'a', "all", "describe all devices in use")
	o.Value(&t.associated, 'j', "associated", "FILE", "describe the devices of FILE")
	o.Flag(&t.list, 'l', "list", "print a table (default)")
	o.Value(&t.table.Names, 'O', "output", "COLUMNS", "columns of the table")
	o.Flag(&t.table.NoHeadings, 'n', "noheadings", "omit the headings")
	o.Flag(&t.table.Raw, 0, "raw", "do not align the columns")
	return o
}

// Main attaches, detaches and lists loop devices.
func Main(c *cli.Call) error {
	var t tool
	args, err := t.options(c).Parse()
	if err != nil {
		return err
	}
	t.list = t.list || t.table != columns.Options{}
	describes := t.all || t.list || t.associated != ""
	attaches := t.find && len(args) == 1 || !t.find && !t.detach && !t.resize && len(args) == 2
	actions := slices.DeleteFunc([]bool{describes, t.find || attaches, t.detach, t.detachAll, t.resize}, func(on bool) bool { return !on })
	switch {
	case len(actions) > 1, !attaches && t.config != unix.LoopConfig{}:
	case attaches:
		return t.attach(c, args)
	case t.find && len(args) == 0:
		return printFree(c)
	case t.detachAll && len(args) == 0:
		return control(c, "detach", unix.LOOP_CLR_FD, inUse())
	case t.detach && len(args) > 0:
		return control(c, "detach", unix.LOOP_CLR_FD, args)
	case t.resize && len(args) > 0:
		return control(c, "resize", unix.LOOP_SET_CAPACITY, args)
	case len(args) < 2 && (describes || len(actions) == 0):
		t.list = t.list || !describes && len(args) == 0
		return t.describe(c, args)
	}
	return cli.Usagef("cannot combine these options and operands; see 'losetup --help'")
}

func (t *tool) attach(c *cli.Call, args []string) error {
	chosen, file := "", args[len(args)-1]
	if len(args) == 2 {
		chosen = args[0]
	}
	device, err := mount.AttachLoop(chosen, file, t.config)
	if err != nil {
		return cli.Cannot("attach", file, err)
	}
	if t.show {
		_, err = fmt.Fprintln(c.Out, device.Name())
	}
	return errors.Join(err, device.Close())
}

func withDevice(path string, use func(fd int) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return cmp.Or(use(int(f.Fd())), f.Close())
}

func printFree(c *cli.Call) error {
	var number int
	err := withDevice("/dev/loop-control", func(fd int) (err error) {
		number, err = unix.IoctlRetInt(fd, unix.LOOP_CTL_GET_FREE)
		return err
	})
	if err != nil {
		return cli.Cannot("find", "a free loop device", err)
	}
	_, err = fmt.Fprintf(c.Out, "/dev/loop%d\n", number)
	return err
}

func control(c *cli.Call, verb string, request uint, devices []string) error {
	for _, device := range devices {
		if err := withDevice(device, func(fd int) error { return unix.IoctlSetInt(fd, request, 0) }); err != nil {
			c.Warn(cli.Cannot(verb, device, err))
		}
	}
	return nil
}
