package bootmirror

import (
	"context"

	"github.com/corebox-os/corebox/pkg/disk/mirror"
)

// admit adds a half to the array. Before that, the other one forgets its partner, whose number the new half may get.
func admit(ctx context.Context, partition string) error {
	if err := recordPartners(); err != nil {
		return err
	}
	if err := mdadm(ctx, "", mirror.Device, "--add", partition); err != nil {
		return err
	}
	return recordPartners()
}

// recordPartners gives each half of the running array the ID of the other. One that is alone gets its own.
func recordPartners() error {
	var halves []mirror.Half
	for _, d := range mirror.Local.Status().Disks {
		if !d.Works() {
			continue
		}
		h, err := readHalf(d.Path)
		if err != nil {
			return err
		}
		halves = append(halves, h)
	}
	for i, h := range halves {
		partner := halves[len(halves)-1-i].ID
		if h.Partner == partner {
			continue
		}
		if err := overwrite(h.Partition, mirror.PartnerAt, partner[:]); err != nil {
			return err
		}
	}
	return nil
}
