package bootdisk

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/sdboot"
)

// UpdateLoader replaces systemd-boot. Each of its two copies is written beside the old one,
// read back and switched atomically; a copy that is equal already is left alone. Both slots
// depend on the bootloader, so only a blessed version may replace it. GRUB gets the
// script of the running version.
func (d *Disk) UpdateLoader(loader []byte) error {
	return d.change("update the bootloader", func(v *view) error {
		size := int64(len(loader))
		switch image := sdboot.Inspect(io.NewSectionReader(bytes.NewReader(loader), 0, size)); {
		case v.running.status != Good:
			return ErrNotBlessed
		case image.Err != nil:
			return image.Err
		case image.Kernel:
			return errors.New("it is a kernel image")
		case image.Arch != v.running.image.Arch:
			return fmt.Errorf("it is for %s, and this node is %s", image.Arch, v.running.image.Arch)
		}
		a := v.running.image.Arch
		if err := d.checkSignature("it", io.NewSectionReader(bytes.NewReader(loader), 0, size)); err != nil {
			return err
		}
		bootable := []*slot{v.running}
		if v.other.status == Good || v.other.status == Trial {
			bootable = append(bootable, v.other)
		}
		if err := d.checkSlotsUnlock(v, io.NewSectionReader(bytes.NewReader(loader), 0, size), bootable...); err != nil {
			return err
		}
		for _, path := range []string{a.SystemdBootFile(), a.DefaultBootFile()} {
			if old, err := v.files.ReadFile(path, size); err == nil && bytes.Equal(old, loader) {
				continue
			}
			if err := v.checkSpace(size, 0); err != nil {
				return err
			}
			if err := v.files.Repair(); err != nil {
				return err
			}
			if err := v.files.WriteFile(path, loader); err != nil {
				return err
			}
		}
		if err := v.updateGRUB(); err != nil {
			return err
		}
		return v.files.Repair()
	})
}
