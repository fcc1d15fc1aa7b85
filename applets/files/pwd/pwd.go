// Package pwd is the applet pwd, for those who do not ask the shell.
package pwd

import (
	"fmt"
	"os"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints the path of the present directory.
func Main(c *cli.Call) error {
	getwd := syscall.Getwd
	o := c.Options("", "pwd")
	o.Func(func(string) error { getwd = os.Getwd; return nil }, 'L', "logical", "", "use $PWD, with symlinks, if it is valid")
	o.Func(func(string) error { getwd = syscall.Getwd; return nil }, 'P', "physical", "", "without symlinks (default)")
	if _, err := o.Parse(); err != nil {
		return err
	}
	dir, err := getwd()
	if err != nil {
		return cli.Cannot("find", "the working directory", err)
	}
	fmt.Fprintln(c.Out, dir)
	return nil
}
