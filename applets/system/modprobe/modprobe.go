// Package modprobe is the applets modprobe, insmod, rmmod and lsmod. The kernel calls
// modprobe for the drivers of new devices, systemd for the file systems it mounts.
package modprobe

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/kmod"
)

type options struct {
	all, remove, dryRun, verbose, quiet, blacklist bool
	ignoreInstall, depends, resolve, firstTime     bool
	root, release                                  string
	config                                         []string
}

// Main loads or removes modules with all that they need.
func Main(c *cli.Call) error {
	var p options
	o := c.Options("MODULE [PARAMETER=VALUE...]", "modprobe wireguard\nmodprobe -r wireguard\nmodprobe -D ext4")
	o.Flag(&p.all, 'a', "all", "treat every operand as a module name")
	o.Flag(&p.remove, 'r', "remove", "remove the module and its unused dependencies")
	o.Flag(&p.dryRun, 'n', "dry-run", "dry run; with -v, print what would be done")
	o.Flag(&p.verbose, 'v', "verbose", "print what is done")
	o.Flag(&p.quiet, 'q', "quiet", "do not complain about missing modules")
	o.Flag(&p.blacklist, 'b', "use-blacklist", "apply the blacklist to module names too")
	o.Flag(&p.ignoreInstall, 'i', "ignore-install", "ignore install commands configured for the module")
	o.Flag(&p.depends, 'D', "show-depends", "print the module's dependencies, loaded or not")
	o.Flag(&p.resolve, 'R', "resolve-alias", "resolve an alias to module names")
	o.Flag(&p.firstTime, 0, "first-time", "fail if the module is already loaded or removed")
	o.Value(&p.config, 'C', "config", "PATH", "read this file or directory instead of modprobe.d")
	o.Value(&p.root, 'd', "dirname", "DIR", "look for lib/modules below DIR")
	o.Value(&p.release, 'S', "set-version", "RELEASE", "use the modules of this kernel version")
	names, err := o.ParseSome("module")
	if err != nil {
		return err
	}
	modules, err := p.open()
	if err != nil {
		return p.explain(err)
	}
	parameters := ""
	if !p.all && !p.remove {
		names, parameters = names[:1], strings.Join(names[1:], " ")
	}
	for _, name := range names {
		if err := p.explain(p.one(c, modules, name, parameters)); err != nil && !p.all {
			return err
		} else if err != nil {
			c.Warn(err)
		}
	}
	return nil
}

func (p *options) open() (*kmod.Modules, error) {
	release, err := running()
	if err != nil {
		return nil, err
	}
	release = cmp.Or(p.release, release)
	if len(p.config) == 0 {
		p.config = kmod.ConfigDirs()
	}
	commandLine, err := os.ReadFile("/proc/cmdline")
	if err != nil {
		return nil, err
	}
	config, err := kmod.ReadConfig(p.config, string(commandLine))
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(filepath.Join(p.root+"/", "lib/modules", release))
	if err != nil {
		return nil, err
	}
	modules, err := kmod.Open(dir, config)
	if err != nil {
		return nil, fmt.Errorf("%w: %s has no module index for kernel %s", kmod.ErrNotFound, dir, release)
	}
	return modules, nil
}

func running() (string, error) {
	var name unix.Utsname
	err := unix.Uname(&name)
	return unix.ByteSliceToString(name.Release[:]), err
}

// explain keeps quiet where the kernel asks for aliases that nothing answers to.
func (p *options) explain(err error) error {
	if errors.Is(err, kmod.ErrNotFound) && p.quiet {
		return cli.Exit(cli.ExitFailure)
	}
	return err
}

func (p *options) one(c *cli.Call, modules *kmod.Modules, name, parameters string) error {
	if p.remove {
		return p.removeOne(c, modules, name)
	}
	if p.resolve {
		found, _, err := modules.Lookup(name)
		if err == nil {
			fmt.Fprintln(c.Out, strings.Join(found, "\n"))
		}
		return err
	}
	steps, err := modules.Plan(name, kmod.Choice{Blacklist: p.blacklist, IgnoreInstall: p.ignoreInstall})
	if err != nil {
		return fmt.Errorf("cannot load %s: %w", name, err)
	}
	var absent error
	for _, step := range steps {
		if step.Asked && parameters != "" {
			step.Parameters = strings.TrimSpace(step.Parameters + " " + parameters)
		}
		if p.depends {
			fmt.Fprintln(c.Out, step)
			continue
		}
		if step.Install == "" && (step.Path == "" || kmod.IsLoaded(step.Name) && p.release == "") {
			if step.Asked && p.firstTime {
				return fmt.Errorf("cannot load %s: it is already loaded", name)
			}
			continue
		}
		if p.verbose {
			fmt.Fprintln(c.Out, step)
		}
		if p.dryRun {
			continue
		}
		err := do(step)
		_, unreadable := errors.AsType[*fs.PathError](err)
		switch {
		case err == nil, errors.Is(err, unix.EEXIST), step.Optional:
		case unreadable: // an extension's index also lists the modules of others, and an alias may name some of each
			absent = cli.Cannot("load", step.Name, err)
		default:
			return cli.Cannot("load", step.Name, err)
		}
	}
	return absent
}

func do(step kmod.Step) error {
	if step.Install == "" {
		return kmod.Load(step.Path, step.Parameters)
	}
	cmd := exec.Command("/bin/sh", "-c", step.Install)
	cmd.Env = append(os.Environ(), "MODPROBE_MODULE="+step.Name, "CMDLINE_OPTS="+step.Parameters)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd.Run()
}
