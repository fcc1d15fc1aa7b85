package config

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// Mirror asks for a mirrored boot disk.
type Mirror struct {
	At    document.Position
	Disks []MirrorDisk
	Size  int64 // of STATE in bytes, or 0 for all that the smaller disk has
}

// MinMirrorSize holds a new STATE, plain or encrypted.
const MinMirrorSize = 272 << 20

// A MirrorDisk is one of the two disks of a mirror.
type MirrorDisk struct {
	Device string
	Wipe   bool // it may hold data
}

// The names that Butane gives to the parts of a mirror. STATE stands for the root, and the system
// has partitions of its own in place of the others.
const (
	rootArray, bootArray = "md-root", "md-boot"
	arrayDir, byLabel    = "/dev/md/", "/dev/disk/by-partlabel/"
)

// bootDeviceMirror rewrites Butane's boot_device.mirror as the entries of storage that it stands for.
func (l *loader) bootDeviceMirror(root, mirror *node) {
	if !asksForSomething(mirror) || !l.Expect(mirror, document.Map) {
		return
	}
	devices := l.Items(mirror.Take("devices"))
	l.onlyKeys(mirror, "devices")
	if len(devices) != 2 || l.Text(devices[0]) == l.Text(devices[1]) {
		l.Errorf(mirror.At, "a mirror must have exactly two different devices")
		return
	}
	array := findOrAdd(root, "storage.raid", "name", mirror.NewScalar(rootArray))
	array.Set("level", mirror.NewScalar("raid1"))
	for i, device := range devices {
		label := fmt.Sprint("root-", i+1)
		findOrAdd(findOrAdd(root, "storage.disks", "device", device), "partitions", "label", device.NewScalar(label))
		array.Append("devices", device.NewScalar(byLabel+label))
	}
}

// numbered reports whether a label is one of some names, with the number of a disk.
func numbered(label string, names ...string) bool {
	name, number, _ := strings.Cut(label, "-")
	return slices.Contains(names, name) && number != "" && strings.Trim(number, "0123456789") == ""
}

// mirrorBootDisk turns the array "md-root" into c.Mirror.
func (l *loader) mirrorBootDisk(c *Config) {
	i := slices.IndexFunc(c.Storage.Raid, func(a types.Raid) bool { return a.Name == rootArray && madeOf(a, "root") })
	isMounted := func(f types.Filesystem) bool { return f.Device == arrayDir+rootArray && f.Path != nil }
	if i < 0 || slices.ContainsFunc(c.Storage.Filesystems, isMounted) {
		return // if it is mounted, it is an ordinary array with that name
	}
	array := c.Storage.Raid[i]
	c.Mirror = &Mirror{At: c.At("storage.raid.%d.name", i)}
	isPlain := array.Level != nil && *array.Level == "raid1" && len(array.Options) == 0 && array.Spares == nil
	if !isPlain {
		l.Errorf(c.Mirror.At, "the mirror of the boot disk is raid1, without spares or options")
	}
	sized := l.useMirrorForVar(c)
	c.Storage.Disks = remove(c, "storage.disks", c.Storage.Disks, func(i int, d types.Disk) bool { return l.takeMirrorDisk(c, i, d, sized) })
	if len(c.Mirror.Disks) != 2 || len(array.Devices) != 2 {
		l.Errorf(c.Mirror.At, "a mirror must have exactly two different devices")
	}
	c.Storage.Raid = remove(c, "storage.raid", c.Storage.Raid, func(_ int, a types.Raid) bool { return a.Name == rootArray || a.Name == bootArray })
	c.Storage.Filesystems = remove(c, "storage.filesystems", c.Storage.Filesystems, func(i int, f types.Filesystem) bool {
		isRoot := f.Device == arrayDir+rootArray
		if isRoot && !likeState(f) {
			l.Warnf(c.At("storage.filesystems.%d.format", i), "the partition STATE serves as root, and is ext4 with fixed options")
		}
		return isRoot || f.Device == arrayDir+bootArray || numbered(strings.TrimPrefix(f.Device, byLabel), "esp")
	})
	l.refuseOtherUses(c)
}

// refuseOtherUses reports what else a config wants to put on the disks of its mirror.
func (l *loader) refuseOtherUses(c *Config) {
	check := func(device string, at document.Position) {
		for _, d := range c.Mirror.Disks {
			if isOnDisk(device, d.Device) {
				l.Errorf(at, "%s belongs to the mirror of the boot disk, which uses all of it", d.Device)
			}
		}
	}
	for i, f := range c.Storage.Filesystems {
		check(f.Device, c.At("storage.filesystems.%d.device", i))
	}
	for i, v := range c.Storage.Luks {
		if v.Device != nil {
			check(*v.Device, c.At("storage.luks.%d.device", i))
		}
	}
	for i, a := range c.Storage.Raid {
		for j, device := range a.Devices {
			check(string(device), c.At("storage.raid.%d.devices.%d", i, j))
		}
	}
}

// isOnDisk reports whether a device is a disk or, by the kernel's or udev's names, a partition of it.
func isOnDisk(device, disk string) bool {
	const digits = "0123456789"
	separator := "-part"
	switch {
	case path.Dir(disk) != "/dev":
	case strings.TrimRight(disk, digits) != disk:
		separator = "p"
	default:
		separator = ""
	}
	number, found := strings.CutPrefix(device, disk+separator)
	isPartition := found && number != "" && strings.Trim(number, digits) == ""
	return device == disk || isPartition
}

// madeOf reports whether all devices of an array are numbered partitions with a name.
func madeOf(a types.Raid, name string) bool {
	return !slices.ContainsFunc(a.Devices, func(d types.Device) bool { return !numbered(strings.TrimPrefix(string(d), byLabel), name) })
}

// useMirrorForVar is useStateForVar for an array of the partitions var-1 and var-2, which may be
// encrypted if the root is. It returns the name of the partitions that give STATE its size.
func (l *loader) useMirrorForVar(c *Config) string {
	f := slices.IndexFunc(c.Storage.Filesystems, func(f types.Filesystem) bool { return f.Path != nil && *f.Path == "/var" })
	if f < 0 {
		return "root"
	}
	device := c.Storage.Filesystems[f].Device
	isVolume := func(v types.Luks) bool {
		return "/dev/mapper/"+v.Name == c.Storage.Filesystems[f].Device && v.Device != nil
	}
	v := slices.IndexFunc(c.Storage.Luks, isVolume)
	rootIsEncrypted := slices.ContainsFunc(c.Storage.Luks, func(v types.Luks) bool { return v.Name == rootVolume })
	if v >= 0 && rootIsEncrypted {
		device = *c.Storage.Luks[v].Device
	}
	a := slices.IndexFunc(c.Storage.Raid, func(a types.Raid) bool { return arrayDir+a.Name == device && madeOf(a, "var") })
	if a < 0 {
		return "root"
	}
	if v >= 0 {
		c.Storage.Luks = slices.Delete(c.Storage.Luks, v, v+1)
		c.forget("storage.luks", v)
	}
	c.Storage.Raid = slices.Delete(c.Storage.Raid, a, a+1)
	c.forget("storage.raid", a)
	l.takeVar(c, f, "var")
	return "var"
}

// takeMirrorDisk adds an entry of storage.disks to the mirror, if it belongs there.
func (l *loader) takeMirrorDisk(c *Config, i int, d types.Disk, sized string) bool {
	is := func(p types.Partition, names ...string) bool { return p.Label != nil && numbered(*p.Label, names...) }
	const hint = "not supported: the disks of a mirror have no other partitions; /var is mirrored, and takes all the space"
	if !slices.ContainsFunc(d.Partitions, func(p types.Partition) bool { return is(p, "root") }) {
		if d.Device == BootDisk {
			l.Errorf(c.At("storage.disks.%d.device", i), hint)
		}
		return false
	}
	for j, p := range d.Partitions {
		at := c.At("storage.disks.%d.partitions.%d", i, j)
		switch {
		case is(p, "bios", "prep", "reserved", "esp", "boot"):
		case !is(p, "root", sized):
			l.Errorf(at, hint)
		case p.StartMiB != nil || p.GUID != nil || p.TypeGUID != nil || p.ShouldExist != nil:
			l.Errorf(at, "this is STATE, of which only the size can be set")
		case p.SizeMiB != nil && *p.SizeMiB < 0:
			l.Errorf(at, "the size must not be negative")
		case p.SizeMiB != nil && is(p, sized):
			c.Mirror.Size = max(c.Mirror.Size, int64(*p.SizeMiB)<<20)
		}
	}
	c.Mirror.Disks = append(c.Mirror.Disks, MirrorDisk{Device: d.Device, Wipe: isSet(d.WipeTable)})
	return true
}

// remove deletes the entries of a list for which taken is true, with their positions.
func remove[T types.Disk | types.Raid | types.Filesystem](c *Config, key string, list []T, taken func(int, T) bool) []T {
	for i := 0; i < len(list); {
		if !taken(i, list[i]) {
			i++
			continue
		}
		list = slices.Delete(list, i, i+1)
		c.forget(key, i)
	}
	return list
}
