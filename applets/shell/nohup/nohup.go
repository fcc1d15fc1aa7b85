// Package nohup is the applet nohup.
package nohup

import (
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tty"
)

const exitOwn = 125

// Main runs a program that goes on when its terminal is closed. What it would print there
// goes to nohup.out.
func Main(c *cli.Call) error {
	o := c.Options("PROGRAM [ARGUMENT...]", "nohup ./long-job &")
	o.StopAtOperand()
	command, err := o.Parse()
	if err != nil {
		return err
	}
	if len(command) == 0 {
		return cli.ExitWith(exitOwn, fmt.Errorf("missing program; see 'nohup --help'"))
	}
	if tty.Is(0) {
		null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0) // reading is an error, not an end
		if err != nil {
			return cli.ExitWith(exitOwn, cli.Cannot("open", os.DevNull, err))
		}
		if err := unix.Dup3(int(null.Fd()), 0, 0); err != nil {
			return cli.ExitWith(exitOwn, cli.Cannot("detach from", "the terminal", err))
		}
	}
	complain := tty.Is(2)
	if tty.Is(1) {
		file, err := output()
		if err != nil {
			return cli.ExitWith(exitOwn, cli.Cannot("open", "nohup.out", err))
		}
		fmt.Fprintf(c.Err, "%s: appending output to '%s'\n", c.Name, file.Name())
		if err := unix.Dup3(int(file.Fd()), 1, 0); err != nil {
			return cli.ExitWith(exitOwn, cli.Cannot("detach from", "the terminal", err))
		}
	}
	if complain {
		if err := unix.Dup3(1, 2, 0); err != nil {
			return cli.ExitWith(exitOwn, cli.Cannot("detach from", "the terminal", err))
		}
	}
	signal.Ignore(syscall.SIGHUP)
	return cli.Replace(command)
}

// output is nohup.out here, or at home where this folder cannot be written to.
func output() (*os.File, error) {
	const flags = os.O_WRONLY | os.O_APPEND | os.O_CREATE
	file, err := os.OpenFile("nohup.out", flags, 0o600)
	if err != nil {
		if home, homeErr := os.UserHomeDir(); homeErr == nil {
			return os.OpenFile(filepath.Join(home, "nohup.out"), flags, 0o600)
		}
	}
	return file, err
}
