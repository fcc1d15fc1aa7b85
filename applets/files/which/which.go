// Package which is the applet which.
package which

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints the path of the program that a name runs.
func Main(c *cli.Call) error {
	var all bool
	o := c.Options("NAME...", "which sh")
	o.Flag(&all, 'a', "all", "print every program of that name on PATH")
	names, err := o.Parse()
	if err != nil {
		return err
	}
	if len(names) == 0 {
		c.Fail()
	}
	for _, name := range names {
		dirs := strings.Split(os.Getenv("PATH"), ":")
		if strings.Contains(name, "/") {
			dirs = []string{""}
		}
		found := false
		for _, dir := range dirs {
			path := name
			if !strings.Contains(name, "/") {
				path = cmp.Or(dir, ".") + "/" + name
			}
			if !runs(path) {
				continue
			}
			found = true
			fmt.Fprintln(c.Out, path)
			if !all {
				break
			}
		}
		if !found {
			c.Fail()
		}
	}
	return nil
}

func runs(path string) bool {
	info, err := os.Stat(filepath.Clean(path))
	return err == nil && info.Mode().IsRegular() && unix.Access(path, unix.X_OK) == nil
}
