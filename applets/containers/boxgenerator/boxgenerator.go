// Package boxgenerator is the applet boxgenerator, which systemd starts before it reads its
// units (systemd.generator(7)).
package boxgenerator

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/quadlet"
)

// hostTree is the quadlet.Tree of this host.
type hostTree struct{}

func (hostTree) ReadDir(name string) ([]fs.DirEntry, error) { return os.ReadDir(name) }
func (hostTree) ReadFile(name string) ([]byte, error)       { return os.ReadFile(name) }

// Main writes a service for each .container, .volume, .network, .image and .build file.
func Main(c *cli.Call) error {
	var dry bool
	o := c.Options("DIRECTORY [EARLY LATE]", "boxgenerator --dryrun\nQUADLET_UNIT_DIRS=. boxgenerator --dryrun")
	o.ShortHelp()
	o.Flag(&dry, 0, "dryrun", "print the units instead of writing them")
	o.Explain("    QUADLET_UNIT_DIRS", "search path, instead of "+quadlet.SearchPath)
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) == 0 && !dry {
		return cli.Usagef("missing output directory: name one, or use --dryrun")
	}
	if os.Getenv("SYSTEMD_SCOPE") == "system" && !dry { // set by systemd
		defer logToKernel(c)()
		if err := requireChecks(os.DirFS("/"), operands[0]); err != nil {
			c.Warn(err)
		}
	}
	dirs := cmp.Or(os.Getenv("QUADLET_UNIT_DIRS"), quadlet.SearchPath)
	files, warnings, err := quadlet.Read(hostTree{}, filepath.SplitList(dirs))
	if err != nil {
		c.Warn(err)
	}
	services, err := quadlet.Convert(files)
	if err != nil {
		c.Warn(err)
	}
	for _, s := range services {
		warnings = append(warnings, s.Warnings...)
		if dry {
			fmt.Fprintf(c.Out, "---%s---\n%s\n", s.Name, s.Text)
		} else if err := write(operands[0], s); err != nil {
			c.Warn(err)
		}
	}
	if !dry {
		writeLockDropIns(c, operands[0])
	}
	for _, warning := range warnings {
		fmt.Fprintf(c.Err, "%s: warning: %s\n", c.Name, warning)
	}
	return nil
}

func write(dir string, s quadlet.Service) error {
	if err := os.WriteFile(filepath.Join(dir, s.Name), []byte(s.Text), 0o644); err != nil {
		return cli.Cannot("write", filepath.Join(dir, s.Name), err)
	}
	for _, link := range s.Links {
		target := strings.Repeat("../", strings.Count(link, "/")) + s.Name
		link = filepath.Join(dir, link)
		if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
			return cli.Cannot("make", filepath.Dir(link), err)
		}
		if err := os.Symlink(target, link); err != nil && !errors.Is(err, fs.ErrExist) {
			return cli.Cannot("make", link, err)
		}
	}
	return nil
}
