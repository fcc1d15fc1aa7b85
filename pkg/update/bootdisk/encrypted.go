package bootdisk

import (
	"cmp"
	"fmt"
	"io"
	"os"

	"github.com/corebox-os/corebox/pkg/disk/forecast"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
)

// A sealCheck is forecast.Node.Check.
type sealCheck func(next, running forecast.Boot) error

// localSeals returns nil unless the TPM has unlocked STATE. A locked node has nothing to lose.
func localSeals() (sealCheck, error) {
	if _, err := os.Lstat(handover.UnlockedFile); err != nil {
		return nil, nil
	}
	node, err := forecast.Local()
	return node.Check, err
}

// CheckNextBoot returns an error if the next boot would leave an encrypted STATE locked.
func (d *Disk) CheckNextBoot() error {
	state, err := d.State()
	if err != nil {
		return err
	}
	return d.read(func(v *view) error {
		if state.Next == v.other.image.Version && v.other.status != Empty {
			return d.checkSlotsUnlock(v, nil, v.other)
		}
		return d.checkSlotsUnlock(v, nil, v.running)
	})
}

// checkSlotsUnlock is checkUnlocks for the UKIs on the ESP.
func (d *Disk) checkSlotsUnlock(v *view, loader *io.SectionReader, slots ...*slot) error {
	for _, s := range slots {
		kernel, err := v.files.Reader(s.file)
		if err != nil {
			return err
		}
		if err := d.checkUnlocks(v, loader, kernel, s.image.Version); err != nil {
			return err
		}
	}
	return nil
}

// checkUnlocks refuses a UKI that would boot with STATE locked: with a new bootloader, or if that
// is nil, with either copy of the installed one.
func (d *Disk) checkUnlocks(v *view, loader, kernel *io.SectionReader, version string) error {
	if d.seals == nil {
		return nil
	}
	check, err := d.seals()
	if check == nil || err != nil {
		return err
	}
	running, err := v.files.Reader(v.running.file)
	if err != nil {
		return err
	}
	installed, err := v.loaders()
	if err != nil {
		return err
	}
	for _, old := range installed {
		next := forecast.Boot{Loader: cmp.Or(loader, old.Data), Kernel: kernel}
		if err := check(next, forecast.Boot{Loader: old.Data, Kernel: running}); err != nil {
			return fmt.Errorf("version %s would boot with STATE locked: %w", version, err)
		}
	}
	return nil
}
