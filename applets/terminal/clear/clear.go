// Package clear is the applets clear and reset.
package clear

import (
	"os"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/tools/screen"
)

// Main empties the terminal.
func Main(c *cli.Call) error {
	var keep bool
	o := c.Options("", "clear")
	o.Flag(&keep, 'x', "", "keep the scrollback buffer")
	if _, err := o.Parse(); err != nil {
		return err
	}
	c.Out.WriteString(screen.Home + screen.ClearAll)
	if !keep {
		c.Out.WriteString(screen.ClearSaved)
	}
	return nil
}

// Reset makes a terminal usable again that a program has left in disorder.
func Reset(c *cli.Call) error {
	if _, err := c.Options("", "reset").Parse(); err != nil {
		return err
	}
	for _, f := range []*os.File{os.Stdin, os.Stdout, os.Stderr} {
		if !tty.Is(int(f.Fd())) {
			continue
		}
		if err := (tty.Line{}).Reset(int(f.Fd())); err != nil {
			return cli.Cannot("reset", "the terminal", err)
		}
		break
	}
	c.Out.WriteString(screen.Reset)
	return nil
}
