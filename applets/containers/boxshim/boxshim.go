// Package boxshim is the applet boxshim, which boxd starts for each process of a container.
package boxshim

import (
	"os"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/shim"
)

// Main stands by the process that the engine describes on standard input.
func Main(c *cli.Call) error {
	o := c.Options("DIR", "boxshim /run/boxd/shims/4e1b")
	o.ShortHelp()
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) != 1 {
		return cli.Usagef("expected one state directory: boxd starts this program")
	}
	if err := shim.Run(operands[0], os.Stdin, os.Stdout); err != nil {
		return cli.Cannot("supervise", "the process of "+operands[0], err)
	}
	return nil
}
