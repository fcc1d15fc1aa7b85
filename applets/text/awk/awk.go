// Package awk is the applet awk.
package awk

import (
	"io"
	"os"
	"os/exec"
	"strings"

	"github.com/corebox-os/corebox/applets/text/awk/internal/awk"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

const exitError = 2

// Main runs an awk program.
func Main(c *cli.Call) error {
	var assignments, sources []string
	o := c.Options("[PROGRAM] [FILE | NAME=VALUE]...", "awk -F: '$3 >= 1000 { print $1 }' /etc/passwd")
	o.Func(func(fs string) error { assignments = append(assignments, "FS="+fs); return nil }, 'F', "field-separator", "FS", "field separator")
	o.Func(func(a string) error { assignments = append(assignments, a); return nil }, 'v', "assign", "NAME=VALUE", "set a variable before BEGIN")
	o.Func(func(name string) (err error) {
		var source []byte
		if name == "-" {
			source, err = io.ReadAll(c.In)
		} else {
			source, err = os.ReadFile(name)
		}
		sources = append(sources, string(source))
		return err
	}, 'f', "file", "FILE", "read the program from FILE")
	o.StopAtOperand()
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if sources == nil {
		if len(operands) == 0 {
			return cli.Usagef("missing program; see 'awk --help'")
		}
		sources, operands = operands[:1], operands[1:]
	}
	m, err := awk.Parse(strings.Join(sources, "\n"))
	if err != nil {
		return cli.ExitWith(exitError, err)
	}
	m.In, m.Out, m.Err = c.In, c.Out, c.Err
	m.Command = func(line string) *exec.Cmd {
		cmd := exec.Command("/bin/sh", "-c", line)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
		return cmd
	}
	code, err := m.Run(assignments, operands, os.Environ())
	if err != nil {
		return cli.ExitWith(exitError, err)
	}
	return cli.Exit(code)
}
