// Package resize is the applet resize: on a serial line nobody tells the kernel how large
// the terminal is, but the terminal knows.
package resize

import (
	"errors"
	"fmt"
	"os"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// patience is for the slowest line, in milliseconds.
const patience = 2000

// Main is the applet. What it prints can be evaluated by a shell, as xterm's resize's can.
func Main(c *cli.Call) error {
	o := c.Options("", "resize\neval $(resize)")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) > 0 {
		return cli.Usagef("unexpected operand %q: the size is read from the terminal", operands[0])
	}
	screen, err := terminal.Open(os.Stdin, os.Stderr)
	if err != nil {
		return err
	}
	defer screen.Close()
	if err := screen.Raw(); err != nil {
		return err
	}
	answered := screen.Measure(patience)
	screen.Restore()
	if !answered {
		return errors.New("cannot detect the size: the terminal does not respond; try 'stty rows 24 cols 80'")
	}
	columns, rows := screen.Size()
	_, err = fmt.Fprintf(c.Out, "COLUMNS=%d;\nLINES=%d;\nexport COLUMNS LINES;\n", columns, rows)
	return err
}
