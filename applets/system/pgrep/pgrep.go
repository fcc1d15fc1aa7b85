// Package pgrep is the applets pgrep and pkill: they find processes by what they are.
package pgrep

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/proc"
	"github.com/corebox-os/corebox/pkg/base/signame"
)

// Find prints the PIDs of the processes that match.
func Find(c *cli.Call) error {
	var s selection
	var name, command, count bool
	delimiter := "\n"
	o := c.Options("[PATTERN]", "pgrep -a sshd\npgrep -u core -f 'kvctl watch'")
	s.options(o)
	o.Flag(&name, 'l', "list-name", "print the name after each PID")
	o.Flag(&command, 'a', "list-full", "print the command line after each PID")
	o.Value(&delimiter, 'd', "delimiter", "TEXT", "delimiter between PIDs")
	o.Flag(&count, 'c', "count", "print only the number of matches")
	found, err := s.find(o)
	if err != nil {
		return err
	}
	var lines []string
	for _, p := range found {
		line := fmt.Sprint(p.PID)
		switch {
		case command && len(p.Args) > 0:
			line += " " + strings.Join(p.Args, " ")
		case command, name:
			line += " " + p.Name
		}
		lines = append(lines, line)
	}
	if count {
		fmt.Fprintln(c.Out, len(found))
	} else if len(found) > 0 {
		fmt.Fprintln(c.Out, strings.Join(lines, delimiter))
	}
	return success(found)
}

// Kill sends a signal to the processes that match.
func Kill(c *cli.Call) error {
	var s selection
	var echo, count bool
	name := "TERM"
	o := c.Options("[PATTERN]", "pkill -HUP -x boxd\npkill -u core")
	s.options(o)
	o.Value(&name, 0, "signal", "SIGNAL", "the signal, by name or number; -SIGNAL is the same")
	o.Flag(&echo, 'e', "echo", "report each signal sent")
	o.Flag(&count, 'c', "count", "print the number of matches")
	if short, rest := signame.TakeOption(c.Args); short != "" {
		c.Args = append([]string{"--signal=" + short}, rest...)
	}
	found, err := s.find(o)
	if err != nil {
		return err
	}
	signal, err := signame.Parse(name)
	if err != nil {
		return cli.Usagef("cannot send %s: %w", name, err)
	}
	for _, p := range found {
		if err := syscall.Kill(p.PID, signal); err != nil && err != syscall.ESRCH {
			c.Warn(cli.Cannot("send "+signame.Name(signal)+" to", fmt.Sprintf("%s (%d)", p.Name, p.PID), err))
		} else if echo {
			fmt.Fprintf(c.Out, "%s killed (pid %d)\n", p.Name, p.PID)
		}
	}
	if count {
		fmt.Fprintln(c.Out, len(found))
	}
	return success(found)
}

func success(found []*proc.Process) error {
	if len(found) == 0 {
		return cli.Exit(cli.ExitFailure)
	}
	return nil
}

func (s *selection) find(o *cli.Options) ([]*proc.Process, error) {
	operands, err := o.Parse()
	if err != nil {
		return nil, err
	}
	match, err := s.matcher(operands)
	if err != nil {
		return nil, err
	}
	all, err := proc.Root.Processes()
	if err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(all, func(p *proc.Process) bool {
		return p.PID == os.Getpid() || match(p) == s.invert
	})
	if len(found) > 0 && (s.newest || s.oldest) {
		byAge := func(a, b *proc.Process) int { return cmp.Or(cmp.Compare(a.Start, b.Start), a.PID-b.PID) }
		if s.newest {
			return []*proc.Process{slices.MaxFunc(found, byAge)}, nil
		}
		return []*proc.Process{slices.MinFunc(found, byAge)}, nil
	}
	return found, nil
}
