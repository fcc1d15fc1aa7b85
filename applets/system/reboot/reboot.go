// Package reboot is the applets reboot, poweroff, halt and shutdown. On a running node
// they ask systemd, which stops everything in order.
package reboot

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// An end is a way for a machine to stop running.
type end struct {
	verb   string // systemctl's
	kernel int    // reboot(2)'s
}

func ends(verb string) end {
	switch verb {
	case "reboot":
		return end{verb, unix.LINUX_REBOOT_CMD_RESTART}
	case "halt":
		return end{verb, unix.LINUX_REBOOT_CMD_HALT}
	}
	return end{"poweroff", unix.LINUX_REBOOT_CMD_POWER_OFF}
}

// Main does what it was called by: reboot, poweroff or halt.
func Main(c *cli.Call) error {
	var force, off, dry bool
	verb := c.Name
	o := c.Options("", fmt.Sprintf("%s\n%s -f   # when systemd does not respond", c.Name, c.Name))
	o.Flag(&force, 'f', "force", "immediately: sync, but do not stop services")
	o.Flag(&off, 'p', "poweroff", "power off, even when called as halt or reboot")
	o.Flag(&dry, 0, "dry-run", "only print what would be done")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) > 0 {
		return cli.Usagef("unexpected operand %q: %s takes none", operands[0], c.Name)
	}
	if off {
		verb = "poweroff"
	}
	e := ends(verb)
	switch {
	case dry && force:
		fmt.Fprintln(c.Out, "sync, then", e.verb)
		return nil
	case force:
		unix.Sync()
		return cli.Cannot(e.verb, "the system", unix.Reboot(e.kernel))
	}
	return ask(c, dry, "systemctl", e.verb)
}

// ask runs a program of systemd's in the place of this one.
func ask(c *cli.Call, dry bool, argv ...string) error {
	if dry {
		fmt.Fprintln(c.Out, argv)
		return nil
	}
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return errors.New("cannot contact systemd: it is not running; -f bypasses it")
	}
	return cli.Replace(argv)
}
