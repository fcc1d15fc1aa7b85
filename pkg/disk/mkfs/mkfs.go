// Package mkfs formats devices, for provisioning and for mkfs.ext4. Callers decide whether
// what a device holds may be erased.
package mkfs

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/swap"
)

// Options identify a new filesystem.
type Options struct {
	Label string // at most 16 bytes
	UUID  [16]byte

	Reserved *uint8 // ext4 only: percentage of the blocks that only root may use; about 1 if nil
}

// Ext4 formats a block device with package ext4's template, and has the kernel grow that to
// the device. Until then the device carries ext4's claim, which marks it as unfinished.
func Ext4(device string, o Options) error {
	var size int64
	err := exclusively(device, func(d *disk.Disk) error {
		if size = d.Size; size < ext4.Size {
			return fmt.Errorf("ext4 needs at least %d MiB", ext4.Size>>20)
		}
		id := ext4.Identity{UUID: o.UUID, Label: &o.Label, Created: time.Now(), Reserved: o.Reserved}
		_, _ = rand.Read(id.HashSeed[:]) // never fails
		if err := errors.Join(layout.Wipe(d, size), ext4.Claim(d)); err != nil {
			return err
		}
		return errors.Join(ext4.Make(d, id), ext4.Claim(d))
	})
	if err == nil {
		err = grow(device, size)
	}
	if err != nil {
		return err
	}
	return exclusively(device, func(d *disk.Disk) error {
		_, err := d.WriteAt(make([]byte, len(ext4.ClaimText)), 0)
		return errors.Join(err, d.Sync())
	})
}

func exclusively(device string, use func(*disk.Disk) error) error {
	d, err := disk.Open(device, os.O_RDWR|unix.O_EXCL)
	if err != nil {
		return err
	}
	return errors.Join(use(d), d.Close())
}

// grow uses a mount that is attached nowhere, so that nothing else can keep it busy.
func grow(device string, size int64) error {
	context, err := unix.Fsopen("ext4", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return fmt.Errorf("cannot mount the new filesystem to grow it: %w", err)
	}
	mount := -1
	if err = errors.Join(unix.FsconfigSetString(context, "source", device), unix.FsconfigCreate(context)); err == nil {
		mount, err = unix.Fsmount(context, unix.FSMOUNT_CLOEXEC, 0)
	}
	if err = errors.Join(err, unix.Close(context)); err != nil {
		return fmt.Errorf("cannot mount the new filesystem to grow it: %w", err)
	}
	return errors.Join(ext4.Grow(fmt.Sprintf("/proc/self/fd/%d", mount), size), unix.Close(mount))
}

// Swap formats a swap area, and erases old signatures at both ends.
func Swap(f *os.File, size int64, o Options) error {
	if err := layout.Wipe(f, size); err != nil {
		return err
	}
	_, err := swap.Format(f, size, o.UUID, o.Label)
	return err
}
