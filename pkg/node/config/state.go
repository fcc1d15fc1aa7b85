package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// BootDisk is what storage.disks may call the disk that the node booted from.
const BootDisk = "/dev/disk/by-id/coreos-boot-disk"

// useStateForVar handles the commonest layout of Fedora CoreOS: a partition for /var on the
// boot disk. STATE is that, so it takes the partition's place and size.
func (l *loader) useStateForVar(c *Config) {
	d := slices.IndexFunc(c.Storage.Disks, func(d types.Disk) bool { return d.Device == BootDisk })
	f := slices.IndexFunc(c.Storage.Filesystems, func(f types.Filesystem) bool { return f.Path != nil && *f.Path == "/var" })
	if d < 0 || f < 0 {
		return
	}
	partitions, filesystem := c.Storage.Disks[d].Partitions, c.Storage.Filesystems[f]
	p := slices.IndexFunc(partitions, func(p types.Partition) bool {
		return p.Label != nil && filesystem.Device == "/dev/disk/by-partlabel/"+*p.Label
	})
	if p < 0 {
		return
	}
	l.takeVar(c, f, *partitions[p].Label)
	for i, other := range partitions {
		if other.Label != nil && strings.EqualFold(*other.Label, "root") {
			partitions[i].SizeMiB = nil // the system has partitions of its own
		}
	}
	partitions[p] = types.Partition{Label: new("STATE"), SizeMiB: partitions[p].SizeMiB}
}

// takeVar removes the filesystem for /var, which a config has put on a partition with a label.
func (l *loader) takeVar(c *Config, f int, label string) {
	at := c.At("storage.filesystems.%d.path", f)
	if likeState(c.Storage.Filesystems[f]) {
		l.Warnf(at, "the partition STATE serves as %s, and keeps its own labels", label)
	} else {
		l.Errorf(at, "/var is the partition STATE, which is ext4 with fixed options; use 'format: ext4' without options or a UUID")
	}
	c.Storage.Filesystems = slices.Delete(c.Storage.Filesystems, f, f+1)
	c.forget("storage.filesystems", f)
	if u := slices.IndexFunc(c.Systemd.Units, func(u types.Unit) bool { return u.Name == "var.mount" }); u >= 0 {
		c.Systemd.Units = slices.Delete(c.Systemd.Units, u, u+1) // init mounts STATE
		c.forget("systemd.units", u)
	}
}

// useStateForRoot handles a config that formats the root partition to have ext4 in place of
// another system's default. STATE stands for that partition, and is a new ext4 filesystem.
func (l *loader) useStateForRoot(c *Config) {
	f := slices.IndexFunc(c.Storage.Filesystems, func(f types.Filesystem) bool {
		isRoot := strings.EqualFold(f.Device, "/dev/disk/by-partlabel/root") || strings.EqualFold(f.Device, "/dev/disk/by-label/root")
		return isRoot && f.Path == nil && likeState(f)
	})
	if f < 0 {
		return
	}
	l.Warnf(c.At("storage.filesystems.%d.device", f), "the partition STATE serves as root: it is ext4 already, is not erased, and keeps its own label")
	c.Storage.Filesystems = slices.Delete(c.Storage.Filesystems, f, f+1)
	c.forget("storage.filesystems", f)
}

func likeState(f types.Filesystem) bool {
	otherMountOption := slices.ContainsFunc(f.MountOptions, func(o types.MountOption) bool { return o != "defaults" && o != "prjquota" })
	return f.Format != nil && *f.Format == "ext4" && f.UUID == nil && len(f.Options) == 0 && !otherMountOption
}

// forget moves the positions of a list's entries up, after one has been deleted.
func (c *Config) forget(list string, deleted int) {
	positions := map[string]document.Position{}
	for path, at := range c.positions {
		rest, inList := strings.CutPrefix(path, list+".")
		number, _, _ := strings.Cut(rest, ".")
		index, _ := strconv.Atoi(number) // an index follows the name of a list
		switch {
		case !inList || index < deleted:
			positions[path] = at
		case index > deleted:
			positions[fmt.Sprintf("%s.%d%s", list, index-1, strings.TrimPrefix(rest, number))] = at
		}
	}
	c.positions = positions
}
