package install

import (
	"errors"
	"fmt"
	"os"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// An installation is what --disk and its options ask for.
type installation struct {
	disk, confirm      string
	erase, noBootEntry bool
	from               origin
	first              seed
}

func (i *installation) declare(o *cli.Options) {
	o.Value(&i.disk, 0, "disk", "DEVICE", "the whole disk to write to")
	o.Flag(&i.erase, 0, "erase", "erase the existing data on the disk")
	o.Value(&i.confirm, 0, "confirm", "NAME", "the disk's name again; required with --erase")
	i.first.declare(o)
	i.from.declare(o)
	o.Flag(&i.noBootEntry, 0, "no-boot-entry", "with an image or a release: leave this host's UEFI boot order alone")
}

func (i *installation) given() bool {
	return i.disk != "" || i.confirm != "" || i.erase || i.noBootEntry || i.from != origin{} || i.first.given()
}

func (i *installation) run(c *cli.Call, applets cli.Table) error {
	if err := i.from.check(); err != nil {
		return err
	}
	if err := i.first.read(c, applets); err != nil {
		return err
	}
	if _, _, err := i.inspect(); err != nil {
		return err
	}
	say := func(text string) {
		_, _ = fmt.Fprintln(c.Out, text) // a lost session must not stop an installation
		_ = c.Out.Flush()
	}
	source, err := i.from.open(say)
	if err != nil {
		return err
	}
	defer source.Close()
	source.Seed(i.first.config, i.first.keys)
	i.first.warn(source, say)
	target, partner, err := i.inspect() // again, because a download takes minutes
	if err != nil {
		return err
	}
	if err := source.Write(target.Path, say); err != nil {
		return err
	}
	if partner != "" {
		say("erasing " + partner + ", which the first boot adds to the mirror")
		if err := installer.Retire(partner); err != nil {
			return fmt.Errorf("cannot erase %s: %w", partner, err)
		}
	}
	say(fmt.Sprintf("%s now holds corebox %s; %s", i.disk, source.Version, i.makeBootable(target, say)))
	return nil
}

// inspect refuses the disks that must not be written to. partner is the other disk of a mirror, if
// it has data that the config gives up.
func (i *installation) inspect() (target installer.Target, partner string, err error) {
	target, err = installer.Inspect(i.disk)
	confirmed := i.erase && i.confirm == target.Name
	switch {
	case errors.Is(err, os.ErrPermission):
		return target, "", fmt.Errorf("%w; run this as root", err)
	case err != nil:
		return target, "", err
	case target.InUse:
		return target, "", fmt.Errorf("cannot install to %s: it is in use; unmount it, and stop its swap, RAID, LVM and loop devices, which 'lsblk %s' shows", i.disk, i.disk)
	case target.Holds != "" && !confirmed:
		return target, "", fmt.Errorf("cannot install to %s: it holds %s; to erase everything on it, pass --erase --confirm %s", i.disk, target.Holds, target.Name)
	}
	partner, err = provision.MirrorPartner(i.first.config, target.Path)
	return target, partner, err
}

// makeBootable returns what the operator has to do next.
func (i *installation) makeBootable(target installer.Target, say func(string)) string {
	const byHand = "remove any installation medium, and boot from this disk"
	if i.noBootEntry || i.from.isRunning() || !target.IsBuiltIn() || !installer.HasUEFI() {
		return byHand
	}
	if err := installer.BootFirst(target.Path); err != nil {
		say("warning: " + err.Error())
		return byHand
	}
	return "reboot to start it"
}
