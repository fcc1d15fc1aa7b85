// Package test is the applets test and [.
package test

import (
	"fmt"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Exit codes of POSIX: 0 is true.
const (
	exitFalse   = 1
	exitTrouble = 2
)

// Main tells by its exit code whether an expression is true.
func Main(c *cli.Call) error {
	args := c.Args
	if len(args) == 1 && args[0] == "--version" {
		return c.PrintVersion()
	}
	if len(args) == 1 && args[0] == "--help" { // a text, and so true, too
		return c.Options("EXPRESSION", "test -f /etc/hosts && echo yes\n[ \"$n\" -gt 5 -o \"$all\" = yes ] && echo more\n"+
			"files: -e exists, -f regular file, -d directory, -L symlink, -s not empty, -r -w -x readable, writable, executable, -nt newer, -ot older, -ef same file\n"+
			"strings: -n not empty, -z empty, = != < >; numbers: -eq -ne -lt -le -gt -ge; ! not, -a and, -o or").PrintHelp()
	}
	if c.Name == "[" {
		if len(args) == 0 || args[len(args)-1] != "]" {
			return cli.ExitWith(exitTrouble, fmt.Errorf("cannot find the closing ]"))
		}
		args = args[:len(args)-1]
	}
	if len(args) == 0 {
		return cli.Exit(exitFalse)
	}
	e := expression{args: args}
	value := e.or()
	if e.err == nil && len(e.args) > 0 {
		e.err = fmt.Errorf("syntax error: unexpected %q", e.args[0])
	}
	switch {
	case e.err != nil:
		return cli.ExitWith(exitTrouble, e.err)
	case !value:
		return cli.Exit(exitFalse)
	}
	return nil
}
