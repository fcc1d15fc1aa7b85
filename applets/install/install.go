// Package install is the applet install: corebox on another disk, or coreutils' install.
package install

import (
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/node/installer"
)

// Main writes the running version to a disk. A disk that holds something or is in use must
// be asked for twice: with --erase, and by its name in --confirm.
func Main(c *cli.Call) error { return Run(c, nil) }

// Run is Main with the applets of the image, against which a config is checked.
func Run(c *cli.Call, applets cli.Table) error {
	var first seed
	var copying files
	var disk, confirm string
	var erase bool
	o := c.Options("[SOURCE... DEST]", "install -D -m 755 tool /opt/bin/tool\ncorebox install --disk /dev/sdb --config web.bu\ncorebox install --disk /dev/sdb --erase --confirm sdb")
	o.ShortHelp()
	o.Value(&disk, 0, "disk", "DEVICE", "the whole disk to write to")
	o.Flag(&erase, 0, "erase", "erase the existing data on the disk")
	o.Value(&confirm, 0, "confirm", "NAME", "the disk's name again; required with --erase")
	first.declare(o)
	copying.declare(o)
	operands, err := o.Parse()
	switch {
	case err != nil:
		return err
	case len(operands) > 0 && disk == "" && confirm == "" && !erase && !first.given():
		return copying.run(c, operands)
	case len(operands) > 0 || copying != files{}:
		return cli.Usagef("expected either files to copy, or --disk and its options")
	case disk == "":
		return cli.Usagef("cannot install without --disk; lsblk shows the disks")
	}
	if err := first.read(c, applets); err != nil {
		return err
	}
	target, err := installer.Inspect(disk)
	if err != nil {
		return err
	}
	if problems := problems(target); len(problems) > 0 && !(erase && confirm == target.Name) {
		return fmt.Errorf("cannot install to %s: it %s; to erase everything on it, pass --erase --confirm %s", disk, strings.Join(problems, " and "), target.Name)
	}
	source, err := installer.Running()
	if err != nil {
		return err
	}
	defer source.Close()
	say := func(text string) {
		fmt.Fprintln(c.Out, text)
		c.Out.Flush()
	}
	if source.Seed(first.config, first.keys); !first.given() {
		say("no --config or --ssh-key: nobody can log in to the new node unless it gets a config from another source")
	}
	if err := source.Write(target.Path, target.InUse, say); err != nil {
		return err
	}
	say(fmt.Sprintf("%s now holds corebox %s; remove the other disk or select this one in the firmware, and boot", disk, source.Version))
	return nil
}

func problems(t installer.Target) []string {
	var all []string
	if t.InUse {
		all = append(all, "is in use")
	}
	if t.Holds != "" {
		all = append(all, "holds "+t.Holds)
	}
	return all
}
