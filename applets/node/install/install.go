// Package install is the applet install: corebox on another disk, or coreutils' install.
package install

import "github.com/corebox-os/corebox/pkg/base/cli"

// Run is Main with the applets of the image, against which a config is checked.
func Run(c *cli.Call, applets cli.Table) error {
	var installing installation
	var copying files
	o := c.Options("[SOURCE... DEST]", `install -D -m 755 tool /opt/bin/tool
corebox install --disk /dev/sdb --config web.bu
corebox install --disk /dev/sdb --erase --confirm sdb --image corebox.raw.zst`)
	o.ShortHelp()
	installing.declare(o)
	copying.declare(o)
	operands, err := o.Parse()
	switch {
	case err != nil:
		return err
	case len(operands) > 0 && !installing.given():
		return copying.run(c, operands)
	case len(operands) > 0 || copying != files{}:
		return cli.Usagef("expected either files to copy, or --disk and its options")
	case installing.disk == "":
		return cli.Usagef("cannot install without --disk; lsblk shows the disks")
	}
	return installing.run(c, applets)
}
