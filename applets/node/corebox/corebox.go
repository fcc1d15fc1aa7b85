// Package corebox is the applet corebox: what the binary says and does under its own name.
package corebox

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Main lists the applets of table or installs a symlink for each.
func Main(c *cli.Call, table cli.Table) error {
	var list bool
	var dir, format string
	o := c.Options("[APPLET [ARGUMENT...]]", "corebox --list\ncorebox --install /opt/corebox/bin\ncorebox vm up\ncorebox live iso --config web.bu corebox.iso web.iso\ncorebox ls -l /")
	o.ShortHelp()
	o.Flag(&list, 0, "list", "print the applets, one group after another")
	o.Value(&format, 'o', "output", "FORMAT", "format of --list: text or json (default: text)")
	o.Value(&dir, 0, "install", "DIR", "make a symlink to this binary in DIR for every applet, ls and docker included")
	operands, err := o.Parse()
	switch {
	case err != nil:
		return err
	case len(operands) > 0:
		return cli.Usagef("cannot take operand %s after an option; see 'corebox --help'", operands[0])
	case list && dir != "":
		return cli.Usagef("cannot combine --list and --install")
	case !slices.Contains([]string{"", "text", "json"}, format):
		return cli.Usagef("cannot print the format %q: use text or json", format)
	case format != "" && !list:
		return cli.Usagef("cannot use an output format without --list")
	case strings.HasPrefix(dir, "-"):
		return cli.Usagef("cannot install into %s: --install needs a directory; for one of that name, write ./%[1]s", dir)
	case dir != "":
		return install(dir, table)
	case format == "json":
		return printJSON(c, table)
	case list:
		return printTable(c, table)
	case slices.ContainsFunc(c.Args, func(arg string) bool { return strings.HasPrefix(arg, "--install") }):
		return cli.Usagef("cannot use an empty --install")
	}
	return o.PrintHelp()
}

// printJSON does without encoding/json, which the initramfs does not link. The texts are printable
// ASCII, which Go quotes as JSON does.
func printJSON(c *cli.Call, table cli.Table) error {
	objects := lists.Map(table, func(a cli.Applet) string {
		return fmt.Sprintf(`{"name":%q,"group":%q,"summary":%q}`, a.Name, a.Group, a.Summary)
	})
	_, err := fmt.Fprintf(c.Out, "[%s]\n", strings.Join(objects, ","))
	return err
}

func printTable(c *cli.Call, table cli.Table) error {
	groups := lists.Map(table, func(a cli.Applet) string { return a.Group })
	slices.Sort(groups)
	for _, group := range slices.Compact(groups) {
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
