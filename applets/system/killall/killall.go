// Package killall is the applet killall.
package killall

import (
	"fmt"
	"os"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/proc"
	"github.com/corebox-os/corebox/pkg/base/signame"
)

// Main sends a signal to all processes with a name.
func Main(c *cli.Call) error {
	var quiet, verbose, list bool
	name := "TERM"
	o := c.Options("NAME...", "killall boxshim\nkillall -HUP kvd")
	o.Value(&name, 's', "signal", "SIGNAL", "the signal, by name or number; -SIGNAL is the same")
	o.Flag(&quiet, 'q', "quiet", "do not complain if no process matches")
	o.Flag(&verbose, 'v', "verbose", "report each signal sent")
	o.Flag(&list, 'l', "list", "list the signals")
	if short, rest := signame.TakeOption(c.Args); short != "" {
		c.Args = append([]string{"--signal=" + short}, rest...)
	}
	programs, err := o.Parse()
	switch {
	case err != nil:
		return err
	case list:
		for _, signal := range signame.Names() {
			fmt.Fprintln(c.Out, signal)
		}
		return nil
	case len(programs) == 0:
		return cli.Usagef("missing process name; see 'killall --help'")
	}
	signal, err := signame.Parse(name)
	if err != nil {
		return cli.Usagef("cannot send %s: %w", name, err)
	}
	all, err := proc.Root.Processes()
	if err != nil {
		return err
	}
	for _, program := range programs {
		sent := false
		for _, p := range all {
			if p.PID == os.Getpid() || !p.Runs(program) {
				continue
			}
			if err := syscall.Kill(p.PID, signal); err != nil {
				c.Warn(cli.Cannot("send "+signame.Name(signal)+" to", fmt.Sprintf("%s (%d)", program, p.PID), err))
				continue
			}
			sent = true
			if verbose {
				fmt.Fprintf(c.Err, "%s: sent %s to %s (%d)\n", c.Name, signame.Name(signal), program, p.PID)
			}
		}
		if !sent && !quiet {
			c.Warn(fmt.Errorf("cannot find a process that runs %s", program))
		} else if !sent {
			err = cli.Exit(cli.ExitFailure)
		}
	}
	return err
}
