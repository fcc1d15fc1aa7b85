//go:build !client

package disks

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/luks"
)

// Grow extends a mounted file system, and the devices below it, over the free space of its disks.
// It can be repeated, and returns the file system's size before and after.
func (h Host) Grow(ctx context.Context, mountPointOrDevice string) (before, after uint64, err error) {
	m, err := findMount(mountPointOrDevice)
	if err != nil {
		return 0, 0, err
	}
	device, err := findDevice(func(d block.Device) bool { return unix.Mkdev(d.Major, d.Minor) == m.Device })
	if err != nil {
		return 0, 0, err
	}
	if _, state, _ := h.stateDevices(); state.Name == device.Name {
		return 0, 0, errors.New("it is on STATE, which grows at the next boot unless it is mirrored or has a fixed size")
	}
	before, err = filesystemSize(m.Path)
	if err != nil {
		return 0, 0, err
	}
	device, err = h.growDevice(ctx, device.Name)
	if err == nil {
		err = filesystemGrowers()[m.Type](m.Path, device.Size)
	}
	if err != nil {
		return 0, 0, err
	}
	after, err = filesystemSize(m.Path)
	if err == nil && after == before {
		err = checkIsLast("/sys/class/block", device.Name)
	}
	return before, after, err
}

// checkIsLast fails if a device is or lies on a partition that another follows, so that a larger disk is no help.
func checkIsLast(class, name string) error {
	below, _ := os.ReadDir(filepath.Join(class, name, "slaves")) // a partition has none
	if id, _ := os.ReadFile(filepath.Join(class, name, "dm/uuid")); strings.HasPrefix(string(id), "LVM-") {
		return nil // lvextend decides
	}
	for _, lower := range below {
		if err := checkIsLast(class, lower.Name()); err != nil {
			return err
		}
	}
	start := func(dir string) int64 {
		text, _ := os.ReadFile(dir + "/start") // only a partition has one
		sector, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		return sector
	}
	own, err := filepath.EvalSymlinks(filepath.Join(class, name))
	if err != nil || start(own) == 0 {
		return err
	}
	siblings, _ := filepath.Glob(filepath.Dir(own) + "/*") // the pattern is valid
	for _, other := range siblings {
		if start(other) > start(own) {
			return fmt.Errorf("the partition %s follows %s, and only the last one can take a disk's new space", filepath.Base(other), name)
		}
	}
	return nil
}

// findMount returns a mount that can grow, and that no other one hides.
func findMount(name string) (mountinfo.Mount, error) {
	name, err := filepath.Abs(name)
	if err == nil {
		name, err = filepath.EvalSymlinks(name)
	}
	var named unix.Stat_t
	if err == nil {
		err = unix.Stat(name, &named)
	}
	if err != nil {
		return mountinfo.Mount{}, err
	}
	mounts, err := mountinfo.Self()
	if err != nil {
		return mountinfo.Mount{}, err
	}
	reason := errors.New("it is neither a mount point nor a mounted device; 'lsblk' shows those")
	for _, m := range mounts {
		isItsDevice := named.Mode&unix.S_IFMT == unix.S_IFBLK && named.Rdev == m.Device
		var top unix.Stat_t
		switch {
		case m.Path != name && !isItsDevice:
		case filesystemGrowers()[m.Type] == nil:
			reason = fmt.Errorf("it is %s, and only ext4 and xfs can grow", m.Type)
		case !strings.HasPrefix(m.Options, "rw"):
			reason = errors.New("it is mounted read-only")
		case unix.Stat(m.Path, &top) == nil && top.Dev == m.Device:
			return m, nil
		}
	}
	return mountinfo.Mount{}, reason
}

func findDevice(matches func(block.Device) bool) (block.Device, error) {
	all, err := block.Host().Devices()
	if err != nil {
		return block.Device{}, err
	}
	i := slices.IndexFunc(all, matches)
	if i < 0 {
		return block.Device{}, errors.New("its block device is gone")
	}
	return all[i], nil
}

// growDevice works from the disks upwards, and returns the device with its new size.
func (h Host) growDevice(ctx context.Context, name string) (block.Device, error) {
	hasName := func(d block.Device) bool { return d.Name == name }
	device, err := findDevice(hasName)
	if err != nil || device.Kind == "lvm" || device.Kind == "dm" { // lvextend decides about those
		return device, err
	}
	var below block.Device
	for _, parent := range device.Parents {
		below, err = h.growDevice(ctx, parent)
		if err != nil {
			return device, err
		}
	}
	switch {
	case device.Partition > 0:
		err = open(below.Path, os.O_RDWR, func(d *disk.Disk) error { return growPartition(d, device) })
	case device.Kind == "crypt":
		err = open(below.Path, os.O_RDONLY, func(d *disk.Disk) error { return growVolume(d, device) })
	case device.Kind == "raid":
		err = h.Tool(ctx, "mdadm", "--grow", device.Path, "--size=max")
	default:
		err = rescan(name)
	}
	if err != nil {
		return device, fmt.Errorf("%s: %w", device.Path, err)
	}
	return findDevice(hasName)
}

// rescan asks a SCSI disk for its size. Other disks announce a new one.
func rescan(name string) error {
	file := "/sys/class/block/" + name + "/device/rescan"
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return os.WriteFile(file, []byte("1"), 0)
}

func growPartition(d *disk.Disk, partition block.Device) error {
	if err := unix.Flock(int(d.Fd()), unix.LOCK_EX); err != nil { // against udev and the updater
		return err
	}
	table, err := d.Table()
	if errors.Is(err, gpt.ErrNone) || !hasProtectiveMBR(d) { // a GPT may be left over from before the disk got an MBR
		return errors.New("its disk has no GPT; use growpart and resize2fs or xfs_growfs in the toolbox")
	}
	if err != nil {
		return err
	}
	if err := table.Resize(d.Size); err != nil {
		return err
	}
	grown, err := table.Grow(partition.Partition)
	if err != nil || grown.Size <= partition.Size {
		return err
	}
	// The table is on the disk BEFORE anything uses the new space.
	if err := table.Write(d); err != nil {
		return err
	}
	return d.Resize(grown)
}

func hasProtectiveMBR(d *disk.Disk) bool {
	const firstTypeAt, protective = 450, 0xee
	var kind [1]byte
	_, err := d.ReadAt(kind[:], firstTypeAt)
	return err == nil && kind[0] == protective
}

// growVolume gives an encrypted volume the size with which the next boot would open it.
func growVolume(d *disk.Disk, volume block.Device) error {
	header, err := luks.Read(d)
	if err != nil {
		return err
	}
	size, err := header.DataSize(d.Size)
	if err != nil || size <= volume.Size {
		return err
	}
	return dm.ResizeCrypt(filepath.Base(volume.Path), size)
}
