// Package rmdir is the applet rmdir.
package rmdir

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main removes directories that hold nothing.
func Main(c *cli.Call) error {
	var parents, verbose, ignore bool
	o := c.Options("DIRECTORY...", "rmdir old\nrmdir -p src/cmd/old")
	o.Flag(&parents, 'p', "parents", "also remove the named parent directories")
	o.Flag(&verbose, 'v', "verbose", "print the name of each directory removed")
	o.Flag(&ignore, 0, "ignore-fail-on-non-empty", "ignore directories that are not empty")
	dirs, err := o.ParseSome("directory")
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		for {
			if verbose {
				fmt.Fprintf(c.Out, "%s: removing directory %s\n", c.Name, dir)
			}
			err := syscall.Rmdir(dir)
			if ignore && (errors.Is(err, syscall.ENOTEMPTY) || errors.Is(err, syscall.EEXIST)) {
				break
			}
			if err != nil {
				c.Warn(cli.Cannot("remove directory", dir, err))
				break
			}
			if dir = filepath.Dir(strings.TrimRight(dir, "/")); !parents || dir == "." || dir == "/" {
				break
			}
		}
	}
	return nil
}
