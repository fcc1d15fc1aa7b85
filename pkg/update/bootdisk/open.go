package bootdisk

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/sdboot"
)

// Open opens the disk that this node runs from. It needs /sys, /proc/cmdline and the device
// nodes of the disk and its ESP, but not udev. The error wraps esp.ErrNoLoader if the node
// was not started by systemd-boot or by the GRUB of a corebox disk.
func Open() (*Disk, error) {
	if live.Active() {
		return nil, fmt.Errorf("a live node has no boot disk: %w", esp.ErrNoLoader)
	}
	origin, err := esp.BootOrigin(os.DirFS("/"))
	if err != nil {
		return nil, err
	}
	cmdline, err := os.ReadFile("/proc/cmdline")
	if err != nil {
		return nil, fmt.Errorf("cannot find the running slot: %w", err)
	}
	devices, err := block.Host().Devices()
	if err != nil {
		return nil, fmt.Errorf("cannot find the boot disk: %w", err)
	}
	path, err := rootDisk(devices)
	if err != nil {
		return nil, err
	}
	dev, err := disk.Open(path, os.O_RDONLY)
	if err != nil {
		return nil, fmt.Errorf("cannot open the boot disk: %w", err)
	}
	table, err := dev.Table()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot read %s: %w", path, err), dev.Close())
	}
	p, ok := table.FindType(gpt.ESP)
	if !ok || p.ID != origin.Partition {
		return nil, errors.Join(fmt.Errorf("cannot manage %s: the bootloader was not started from its ESP, but from partition %v", path, origin.Partition), dev.Close())
	}
	hash := sdboot.RootHash(string(cmdline))
	d := &Disk{
		medium: &device{reader: dev.File, esp: disk.Partition(path, p.Number)},
		path:   path, size: dev.Size, sector: dev.Sector, vars: os.DirFS(esp.Vars),
		seals: localSeals, bios: origin.BIOS, commandLine: string(cmdline),
		isRunning: func(i sdboot.Image) bool { return i.RootHash == hash },
	}
	if mirror.Local.Active() {
		d.peers = d.localPeers
	}
	return d, nil
}

// rootDisk follows the verified root down to its disk. Partition IDs would not do: a clone
// of the disk has the same ones.
func rootDisk(devices []block.Device) (string, error) {
	i := slices.IndexFunc(devices, func(d block.Device) bool { return d.Path == "/dev/mapper/root" })
	for i >= 0 && len(devices[i].Parents) > 0 {
		parent := devices[i].Parents[0]
		i = slices.IndexFunc(devices, func(d block.Device) bool { return d.Name == parent })
	}
	if i < 0 {
		return "", errors.New("cannot find the boot disk: there is no verified root; this must run on a corebox node")
	}
	return devices[i].Path, nil
}

// OpenImage opens a raw image file with 512-byte sectors as if runningVersion had been
// booted from it.
func OpenImage(path, runningVersion string) (*Disk, error) {
	return OpenBootedImage(path, runningVersion, "")
}

// OpenBootedImage is OpenImage for a boot whose kernel command line matters.
func OpenBootedImage(path, runningVersion, commandLine string) (*Disk, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("cannot open the disk image: %w", err)
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("cannot open the disk image: %s is not a regular file", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("cannot open the disk image: %w", err)
	}
	d := &Disk{
		medium: &device{reader: f}, size: info.Size(), sector: 512, commandLine: commandLine,
		isRunning: func(i sdboot.Image) bool { return i.Version == runningVersion },
	}
	if _, err := d.State(); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open %s as version %s: %w", path, runningVersion, err), d.Close())
	}
	return d, nil
}
