// Package nproc is the applet nproc.
package nproc

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints how many processors this process may use.
func Main(c *cli.Call) error {
	var all bool
	ignore := 0
	o := c.Options("", "make -j$(nproc)")
	o.Flag(&all, 0, "all", "print the number of installed CPUs")
	o.Value(&ignore, 0, "ignore", "N", "exclude N CPUs, leaving at least one")
	if err := o.ParseNone(); err != nil {
		return err
	}
	n := runtime.NumCPU()
	if all {
		cpus, err := fs.Glob(os.DirFS("/sys/devices/system/cpu"), "cpu[0-9]*")
		if err != nil {
			return err
		}
		n = max(n, len(cpus))
	}
	fmt.Fprintln(c.Out, max(1, n-ignore))
	return nil
}
