// Package tty is the applet tty.
package tty

import (
	"fmt"
	"os"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tty"
)

// Main prints the name of the terminal that standard input is.
func Main(c *cli.Call) error {
	var silent bool
	o := c.Options("", "tty\ntty -s && echo interactive")
	o.Flag(&silent, 's', "silent", "print nothing; only set the exit status")
	if _, err := o.Parse(); err != nil {
		return err
	}
	if !tty.Is(0) {
		if !silent {
			fmt.Fprintln(c.Out, "not a tty")
		}
		return cli.Exit(cli.ExitFailure)
	}
	if silent {
		return nil
	}
	name, err := os.Readlink("/proc/self/fd/0")
	if err != nil {
		return cli.Cannot("read", "the name of the terminal", err)
	}
	fmt.Fprintln(c.Out, name)
	return nil
}
