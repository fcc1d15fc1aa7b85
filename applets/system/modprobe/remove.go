package modprobe

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/kmod"
)

func (p *options) removeOne(c *cli.Call, modules *kmod.Modules, name string) error {
	found, _, err := modules.Lookup(name)
	if err != nil {
		return fmt.Errorf("cannot remove %s: %w", name, err)
	}
	for _, module := range found {
		if !kmod.IsLoaded(module) {
			if p.firstTime {
				return fmt.Errorf("cannot remove %s: it is not loaded", module)
			}
			continue
		}
		if err := p.remove1(c, module); err != nil {
			return explainRemoval(module, err)
		}
		// What it needed may have become free, one after the other.
		for removed := true; removed; {
			removed = false
			loaded, err := loaded()
			if err != nil {
				return err
			}
			for _, unused := range modules.Unused(module, loaded) {
				removed = p.remove1(c, unused) == nil && !p.dryRun || removed
			}
		}
	}
	return nil
}

func (p *options) remove1(c *cli.Call, module string) error {
	if p.verbose {
		fmt.Fprintln(c.Out, "rmmod", module)
	}
	if p.dryRun {
		return nil
	}
	return kmod.Remove(module, false)
}

func explainRemoval(name string, err error) error {
	switch {
	case errors.Is(err, unix.EWOULDBLOCK):
		return fmt.Errorf("cannot remove %s: it is in use; 'lsmod' shows by what", name)
	case errors.Is(err, unix.ENOENT):
		return fmt.Errorf("cannot remove %s: it is not loaded, or is built into the kernel", name)
	}
	return cli.Cannot("remove", name, err)
}

// Rmmod removes modules and nothing else.
func Rmmod(c *cli.Call) error {
	var force, verbose bool
	o := c.Options("MODULE...", "rmmod dummy")
	o.Flag(&force, 'f', "force", "remove it even if in use, which can crash the kernel")
	o.Flag(&verbose, 'v', "verbose", "print what is done")
	names, err := o.ParseSome("module")
	if err != nil {
		return err
	}
	for _, name := range names {
		if verbose {
			fmt.Fprintln(c.Out, "rmmod", name)
		}
		if err := kmod.Remove(name, force); err != nil {
			c.Warn(explainRemoval(name, err))
		}
	}
	return nil
}

// Insmod loads one module from a file.
func Insmod(c *cli.Call) error {
	o := c.Options("FILE [PARAMETER=VALUE...]", "insmod ./driver.ko debug=1")
	operands, err := o.ParseSome("file")
	if err != nil {
		return err
	}
	if err := kmod.Load(operands[0], strings.Join(operands[1:], " ")); err != nil {
		return cli.Cannot("load", operands[0], err)
	}
	return nil
}

// Lsmod lists the modules that are loaded.
func Lsmod(c *cli.Call) error {
	if _, err := c.Options("", "lsmod | grep virtio").Parse(); err != nil {
		return err
	}
	all, err := loaded()
	if err != nil {
		return err
	}
	fmt.Fprintln(c.Out, "Module                  Size  Used by")
	for _, m := range all {
		fmt.Fprintf(c.Out, "%-19s %8d  %d %s\n", m.Name, m.Size, m.Uses, strings.Join(m.Users, ","))
	}
	return nil
}

func loaded() ([]kmod.Loaded, error) {
	text, err := os.ReadFile("/proc/modules")
	if errors.Is(err, os.ErrNotExist) {
		return nil, errors.New("cannot list modules: this kernel has no support for them")
	}
	return kmod.ParseLoaded(string(text)), err
}
