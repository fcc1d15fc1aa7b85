// Package pidof is the applet pidof.
package pidof

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/proc"
)

// Main prints the PIDs of the processes that run a program, the newest first.
func Main(c *cli.Call) error {
	var one, quiet, scripts bool
	var omit []string
	separator := " "
	o := c.Options("PROGRAM...", "pidof sshd\nkill -HUP $(pidof -s kvd)")
	o.Flag(&one, 's', "single-shot", "print one PID only")
	o.Flag(&quiet, 'q', "quiet", "print nothing; only set the exit status")
	o.Flag(&scripts, 'x', "", "also match scripts by name")
	o.Value(&omit, 'o', "omit-pid", "PID", "omit this PID")
	o.Value(&separator, 'S', "separator", "TEXT", "delimiter between PIDs")
	programs, err := o.Parse()
	if err != nil {
		return err
	}
	all, err := proc.Root.Processes()
	if err != nil {
		return err
	}
	slices.Reverse(all)
	var found []string
	for _, program := range programs {
		for _, p := range all {
			pid := fmt.Sprint(p.PID)
			runs := p.Runs(program) || scripts && p.Interprets(program)
			if runs && p.PID != os.Getpid() && !slices.Contains(omit, pid) && !slices.Contains(found, pid) {
				found = append(found, pid)
			}
		}
	}
	if len(found) == 0 {
		return cli.Exit(cli.ExitFailure)
	}
	if one {
		found = found[:1]
	}
	if !quiet {
		fmt.Fprintln(c.Out, strings.Join(found, separator))
	}
	return nil
}
