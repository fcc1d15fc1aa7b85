package bootmirror

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/luks"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/node/config"
)

// leastSize holds a new STATE, plain or encrypted.
const leastSize = layout.MinState + luks.DataOffset

// A Plan is a config's mirror on this host.
type Plan struct {
	bootDisk string
	other    config.MirrorDisk
	size     int64 // of the array
}

// Survey compares a config's mirror with the disks. It only reads.
func Survey(wanted config.Mirror) (Plan, error) {
	bootDisk, err := findBootDisk()
	if err != nil {
		return Plan{}, err
	}
	p := Plan{bootDisk: bootDisk}
	p.other, err = otherThan(bootDisk, wanted)
	if err != nil {
		return p, err
	}
	t, err := examine(bootDisk, p.other.Device)
	if err != nil {
		return p, err
	}
	if t.loses != "" && !p.other.Wipe {
		return p, t.refusal(p.other.Device)
	}
	err = withState(bootDisk, os.O_RDONLY, func(_ *disk.Disk, _ *gpt.Table, state gpt.Partition) (err error) {
		p.size, err = arraySize(min(state.Size-mirror.DataOffset, t.capacity), wanted.Size)
		return err
	})
	return p, err
}

func (t target) refusal(device string) error {
	return fmt.Errorf("%s holds %s; list it in storage.disks with wipe_table to erase it", device, t.loses)
}

// CheckInstallation refuses a mirror that the first boot of an installation on a disk would refuse.
func CheckInstallation(bootDisk string, wanted config.Mirror) error {
	other, err := otherThan(bootDisk, wanted)
	if err != nil {
		return err
	}
	t, err := examine(bootDisk, other.Device)
	if err != nil {
		return err
	}
	_, err = readHalf(bootDisk)
	erasesBoth := err == nil // the installer replaces a mirror as a whole
	if t.loses == "" || other.Wipe || erasesBoth {
		return nil
	}
	return t.refusal(other.Device)
}

// Partner is CheckInstallation for an installation by hand, maybe on another system. It returns the
// other disk if that holds data which the config gives up, and which firmware might go on booting.
func Partner(bootDisk string, wanted config.Mirror) (string, error) {
	other, err := otherThan(bootDisk, wanted)
	if err != nil {
		return "", err
	}
	found, err := inspect(other.Device)
	if err != nil {
		return "", err
	}
	if found.InUse { // examine lets the members of md0 pass, which may be that system's
		return "", fmt.Errorf("%s is in use", other.Device)
	}
	t, err := examine(bootDisk, other.Device)
	switch {
	case err != nil, t.loses == "":
		return "", err
	case !other.Wipe:
		return "", t.refusal(other.Device)
	}
	return found.Path, nil
}

// otherThan returns the disk of a mirror that is not the given one, which must be in it.
func otherThan(bootDisk string, wanted config.Mirror) (config.MirrorDisk, error) {
	var others []config.MirrorDisk
	for _, d := range wanted.Disks {
		path, _ := filepath.EvalSymlinks(d.Device) // Survey reports one that is absent
		if d.Device != config.BootDisk && path != bootDisk {
			others = append(others, d)
		}
	}
	if len(others) != 1 {
		return config.MirrorDisk{}, fmt.Errorf("the boot disk is %s, and must be exactly one of the two devices; %s always stands for it", bootDisk, config.BootDisk)
	}
	return others[0], nil
}

// arraySize leaves half a percent unused, because a replacement of the same nominal size may be smaller.
func arraySize(available, asked int64) (int64, error) {
	size := asked
	if size == 0 {
		size = (available - available/200) / gpt.Align * gpt.Align
	}
	switch {
	case size > available:
		return 0, fmt.Errorf("STATE cannot have %d MiB: the smaller disk has %d for it", size>>20, available>>20)
	case size < leastSize:
		return 0, fmt.Errorf("STATE would have %d MiB, and needs %d", max(size, 0)>>20, leastSize>>20)
	}
	return size, nil
}

// Request GIVES UP STATE, and has the next boot make the array in its place.
func (p Plan) Request() error {
	return withState(p.bootDisk, os.O_RDONLY, func(_ *disk.Disk, _ *gpt.Table, state gpt.Partition) error {
		// Through the partition, whose cache the mounted file system shares.
		f, err := os.OpenFile(disk.Partition(p.bootDisk, state.Number), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return errors.Join(mirror.Request(f, p.size), f.Close())
	})
}

// Complete adds the other disk to the array that Request has led to.
func (p Plan) Complete(ctx context.Context, say func(string)) error {
	return Add(ctx, p.other.Device, p.other.Wipe, say)
}
