//go:build !client

package provision

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/internal/disks"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// blankDisks returns a config with what a template's copy has to set up, because it got a blank
// disk in place of one of the template's. It reports the devices that it can do nothing about.
func (b *boot) blankDisks(ctx context.Context, c *config.Config) (*config.Config, error) {
	storage := c.Storage
	if !usesDisks(c) { // the copy has the template's mounts
		var err error
		storage, err = b.appliedStorage()
		if err != nil {
			return nil, err
		}
	}
	b.settle()
	var rest disks.Remainder
	poll(ctx, diskWait, func() bool {
		rest = disks.Blank(storage)
		return len(rest.Skipped) == 0 || b.grow == nil // a node in a directory has no disks to wait for
	})
	for _, device := range slices.Compact(rest.Skipped) {
		b.logf("warning: %s is not set up: it is missing, or is blank beside disks of the template that hold data", device)
	}
	blank := *c
	blank.Storage = rest.Storage
	return &blank, nil
}

// fillTemplateDisks is for a first boot without user data, at which a template's copy keeps the template's config.
func (b *boot) fillTemplateDisks(ctx context.Context, data source.Data) error {
	if !b.keepsDisks() {
		return nil
	}
	blank, err := b.blankDisks(ctx, new(config.Config))
	if err != nil || !usesDisks(blank) {
		return err
	}
	b.filledDisks = true
	return b.applyWithDisks(ctx, Document{}, nil, blank, data)
}

// rebootForDisks reboots a template's copy that has set up a disk. This boot has tried to mount
// the blank one, and has given up the units that need it.
func (b *boot) rebootForDisks() (rebooting bool) {
	if !b.filledDisks {
		return false
	}
	b.logf("rebooting to mount the new disks")
	err := b.shutDown("reboot.target")
	b.warn(err)
	return err == nil
}
