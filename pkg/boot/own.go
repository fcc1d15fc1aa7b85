package boot

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/internal/boot/owndisk"
)

// ownLinksRule makes the names in /dev/disk lead to the boot disk, also if another node's disk has
// partitions and file systems with the same labels.
const ownLinksRule = `SUBSYSTEM=="block", KERNELS=="%s", OPTIONS+="link_priority=10"` + "\n"

// adoptDisk gives the boot disk IDs of its own, and tells the running system which disk it is.
func (b *boot) adoptDisk(loader gpt.GUID) {
	if b.slot.doubt != nil {
		b.leave(esp.OriginFile, b.slot.doubt.Error()+"\n")
		return
	}
	home, hasLoader := b.slot.table.Find(loader)
	if owndisk.Shared(b.slot.table) {
		if err := b.renewIDs(); err != nil {
			b.say(problem, "cannot give %s IDs of its own: %v", b.slot.path, err)
		}
	}
	b.leave("/run/udev/rules.d/61-boot-disk.rules", fmt.Sprintf(ownLinksRule, filepath.Base(b.slot.path)))
	for _, p := range b.slot.table.Partitions {
		if hasLoader && p.Number == home.Number {
			b.leave(esp.OriginFile, fmt.Sprintln(p.ID, disk.Partition(b.slot.path, p.Number)))
		}
	}
}

// renewIDs leaves in b.slot the table that is on the disk, also after an error.
func (b *boot) renewIDs() error {
	dev, err := disk.Open(b.slot.path, os.O_RDWR)
	if err != nil {
		return err
	}
	defer func() { _ = dev.Close() }() // every write is synced
	renewErr := owndisk.Renew(dev, b.slot.table, os.DirFS(esp.Vars))
	table, err := dev.Table()
	if err == nil {
		b.slot.table = table
	}
	return errors.Join(renewErr, err)
}
