// Package corebox is the applet corebox: what the binary says and does under its own name.
package corebox

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cli"
)

// Main lists the applets of table or installs a symlink for each.
func Main(c *cli.Call, table cli.Table) error {
	var list bool
	var dir string
	o := c.Options("[APPLET [ARGUMENT...]]", "corebox --list\ncorebox --install /opt/corebox/bin\ncorebox vm up\ncorebox ls -l /")
	o.ShortHelp()
	o.Flag(&list, 0, "list", "print the applets, one group after another")
	o.Value(&dir, 0, "install", "DIR", "make a symlink to this binary in DIR for every applet, ls and docker included")
	operands, err := o.Parse()
	switch {
	case err != nil:
		return err
	case len(operands) > 0:
		return cli.Usagef("cannot take operand %s after an option; see 'corebox --help'", operands[0])
	case dir != "":
		return install(dir, table)
	case list:
		return printTable(c, table)
	}
	return o.PrintHelp()
}

func printTable(c *cli.Call, table cli.Table) error {
	var groups []string
	for _, a := range table {
		if !slices.Contains(groups, a.Group) {
			groups = append(groups, a.Group)
		}
	}
	slices.Sort(groups)
	for _, group := range groups {
		fmt.Fprintf(c.Out, "%s\n", group)
		for _, a := range table {
			if a.Group == group {
				fmt.Fprintf(c.Out, "  %-12s %s\n", a.Name, a.Summary)
			}
		}
	}
	return nil
}

// install links every applet in dir to the running binary: relative when that stands in
// dir itself, so that the directory can be moved. Links to other programs are kept out
// of harm's way by refusing to replace a file that is not a symlink.
func install(dir string, table cli.Table) error {
	self, err := os.Executable()
	if err != nil {
		return cli.Cannot("find", "this binary", err)
	}
	dir, err = filepath.Abs(dir)
	if err != nil {
		return cli.Cannot("find", dir, err)
	}
	if filepath.Dir(self) == dir {
		self = filepath.Base(self)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return cli.Cannot("make", dir, err)
	}
	for _, a := range table {
		if a.NoLink {
			continue
		}
		link := filepath.Join(dir, a.Name)
		if a.Name == filepath.Base(self) && !strings.Contains(self, "/") {
			continue
		}
		if info, err := os.Lstat(link); err == nil {
			if info.Mode()&os.ModeSymlink == 0 {
				return fmt.Errorf("cannot replace %s: it is not a symlink; remove it first", link)
			}
			if err := os.Remove(link); err != nil {
				return cli.Cannot("replace", link, err)
			}
		}
		if err := os.Symlink(self, link); err != nil {
			return cli.Cannot("link", link, err)
		}
	}
	return nil
}
