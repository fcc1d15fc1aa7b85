//go:build !client

package disks

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/luks"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/disk/owndisk"
	"github.com/corebox-os/corebox/pkg/disk/quota"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/toolsimage"
)

// Tests replace openDisk, so that files can be disks.
var openDisk = disk.Open

var errInUse = errors.New("in use, or on a disk that is in use")

// A Host is the machine whose disks are set up.
type Host struct {
	// State is where STATE is mounted. The disk below it is the boot disk.
	State string
	// Run runs a program of the root, such as mount.
	Run func(command ...string) error
	// Tool runs a program of the tools image.
	Tool func(ctx context.Context, name string, args ...string) error
	// Settle waits for udev, which reads a table again after a write, and removes the
	// partitions for a moment.
	Settle func()
	// Keys is the directory on STATE that has the key of each encrypted volume.
	Keys string
	// OpenCrypt is dm.OpenCrypt.
	OpenCrypt func(dm.Crypt) (string, error)
}

// RunTool is the Tool of a running node. The program's output becomes part of the error.
func RunTool(ctx context.Context, name string, args ...string) error {
	var output bytes.Buffer
	command := toolsimage.Command{Name: name, Args: args, Stdout: &output, Stderr: &output}
	if err := command.Run(ctx); err != nil {
		return fmt.Errorf("%w: %.400s", err, bytes.TrimSpace(output.Bytes()))
	}
	return nil
}

// stateDevices returns STATE's partition, and the device that has its filesystem: the same, or
// the open volume of an encrypted STATE. The array of a mirror takes the partition's place. There
// are none while /var is in memory.
func (h Host) stateDevices() (partition, holder block.Device, found bool) {
	var stat unix.Stat_t
	if err := unix.Stat(h.State, &stat); err != nil {
		return partition, holder, false
	}
	all, _ := block.Host().Devices() // find reports the error
	for _, d := range all {
		if unix.Mkdev(d.Major, d.Minor) == stat.Dev {
			partition, holder = d, d
		}
	}
	for _, d := range all {
		if holder.Path == handover.Device && slices.Contains(holder.Parents, d.Name) {
			partition = d
		}
	}
	return partition, holder, partition.Partition > 0 || partition.Path == mirror.Device
}

// headerOf returns how much of STATE's partition lies before the device with its filesystem.
func headerOf(holder block.Device) int64 {
	if holder.Path == handover.Device {
		return luks.DataOffset
	}
	return 0
}

// GrowState extends STATE's filesystem over its partition. init leaves that undone until the
// first boot has had its chance to add partitions.
func (h Host) GrowState() error {
	state, holder, found := h.stateDevices()
	if !found {
		return nil
	}
	size := state.Size - headerOf(holder)
	if size != holder.Size { // the config has resized the partition below the open volume
		if err := dm.ResizeCrypt(handover.Name, size); err != nil {
			return err
		}
	}
	if err := ext4.Grow(h.State, size); err != nil {
		return err
	}
	if quota.Check(h.State) != nil { // made without project quotas
		return nil
	}
	if err := quota.Reserve(h.State); err != nil {
		return fmt.Errorf("cannot reserve space on %s: %w", h.State, err)
	}
	return nil
}

// ShareIDs makes the next boot of the boot disk, and of each copy of it, renew the disk's IDs.
func (h Host) ShareIDs() error {
	state, _, found := h.stateDevices()
	if !found || state.Partition == 0 {
		return errors.New("cannot find the boot disk")
	}
	return open(diskOf(state), os.O_RDWR, func(d *disk.Disk) error {
		if err := unix.Flock(int(d.Fd()), unix.LOCK_EX); err != nil { // against the updater
			return err
		}
		table, err := d.Table()
		if err != nil {
			return err
		}
		return owndisk.Share(d, table)
	})
}

// open opens a device for one use. With unix.O_EXCL that fails if it or a partition of it is
// in use.
func open(device string, flag int, use func(*disk.Disk) error) error {
	d, err := openDisk(device, flag)
	if errors.Is(err, unix.EBUSY) {
		return errInUse
	} else if err != nil {
		return err
	}
	return errors.Join(use(d), d.Close())
}

// with opens a device exclusively.
func with(device string, flag int, use func(*disk.Disk) error) error {
	return open(device, flag|unix.O_EXCL, use)
}

func checkUnused(device string) error {
	return with(device, os.O_RDONLY, func(*disk.Disk) error { return nil })
}

// find returns the block device at a path, and the disk that it is on.
func find(path string) (device block.Device, parent string, err error) {
	resolved, _ := filepath.EvalSymlinks(path) // "" matches no device
	all, err := block.Host().Devices()
	i := slices.IndexFunc(all, func(d block.Device) bool { return d.Path == resolved })
	switch {
	case i < 0:
		return device, "", cmp.Or(err, errors.New("no such disk or partition"))
	case all[i].ReadOnly:
		return device, "", errors.New("read-only")
	case all[i].Partition > 0:
		return all[i], diskOf(all[i]), nil
	}
	return all[i], resolved, nil
}

func diskOf(partition block.Device) string { return "/dev/" + partition.Parents[0] }
