// Package kill is the applet kill.
package kill

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/signame"
)

// Main sends a signal to processes.
func Main(c *cli.Call) error {
	var list, table bool
	name := "TERM"
	o := c.Options("PID...", "kill 1234\nkill -HUP 1234\nkill -l")
	o.Value(&name, 's', "signal", "SIGNAL", "the signal, by name or number; -SIGNAL is the same")
	o.Flag(&list, 'l', "list", "list the signals, or convert between names and numbers")
	o.Flag(&table, 'L', "table", "list the signals with their numbers")
	if !slices.Contains(c.Args, "-l") {
		c.Args = withoutShorthand(c.Args)
	}
	operands, err := o.Parse()
	switch {
	case err != nil:
		return err
	case table:
		for i, signal := range signame.Names() {
			fmt.Fprintf(c.Out, "%2d %s\n", i+1, signal)
		}
		return nil
	case list:
		return translate(c, operands)
	case len(operands) == 0:
		return cli.Usagef("missing PID; see 'kill --help'")
	}
	signal, err := signame.Parse(name)
	if err != nil {
		return cli.Usagef("cannot send %s: %w", name, err)
	}
	for _, operand := range operands {
		pid, err := strconv.Atoi(operand)
		if err != nil {
			c.Warn(fmt.Errorf("invalid PID %q; killall takes process names", operand))
			continue
		}
		if err := syscall.Kill(pid, signal); err != nil {
			c.Warn(cli.Cannot("send "+signame.Name(signal)+" to", operand, err))
		}
	}
	return nil
}

// withoutShorthand turns "-9 1 -2" into "-s 9 -- 1 -2": once there is a signal, a number
// with a dash is a process group.
func withoutShorthand(args []string) []string {
	if len(args) == 0 {
		return args
	}
	if name, rest := signame.TakeOption(args[:1]); name != "" {
		if len(args) > 1 && args[1] == "--" {
			args = args[1:]
		}
		return slices.Concat([]string{"-s", name, "--"}, rest, args[1:])
	}
	if (args[0] == "-s" || args[0] == "--signal") && len(args) > 2 && args[2] != "--" {
		return slices.Insert(slices.Clone(args), 2, "--")
	}
	return args
}

// translate prints names for numbers and numbers for names. A number above 128 is the
// exit code of a program that a signal ended.
func translate(c *cli.Call, words []string) error {
	if len(words) == 0 {
		for line := range slices.Chunk(signame.Names(), 16) {
			fmt.Fprintln(c.Out, strings.Join(line, " "))
		}
		return nil
	}
	for _, word := range words {
		n, err := strconv.Atoi(word)
		if err == nil && n > 128 {
			word = strconv.Itoa(n - 128)
		}
		signal, badName := signame.Parse(word)
		switch {
		case badName != nil:
			c.Warn(fmt.Errorf("cannot translate %s: %w", word, badName))
		case err == nil:
			fmt.Fprintln(c.Out, signame.Name(signal))
		default:
			fmt.Fprintln(c.Out, int(signal))
		}
	}
	return nil
}
