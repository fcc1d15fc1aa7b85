// Package disks carries out storage.disks, raid, luks and filesystems. Survey
// decides what it can before Apply writes anything, and both can be run again after a power
// cut. On the boot disk only the space behind STATE's filesystem is ever given away; see
// docs/adr/0035-boot-disk-partitions.md.
package disks

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// A locator returns the position of a field of one list entry.
type locator func(field string) document.Position

func entry(c *config.Config, list string, index int) locator {
	return func(field string) document.Position { return c.At("storage.%s.%d.%s", list, index, field) }
}

// Check reports what cannot be carried out on any node.
func Check(c *config.Config, report *document.Report) {
	if c.Mirror != nil {
		checkMirror(*c.Mirror, report)
	}
	for i, d := range c.Storage.Disks {
		checkDisk(entry(c, "disks", i), d, report)
	}
	for i, a := range c.Storage.Raid {
		checkArray(entry(c, "raid", i), a, report)
	}
	for i := range c.Storage.Luks {
		checkLUKS(entry(c, "luks", i), c.Storage, i, report)
	}
	checkNotOnLUKS(c, report)
	for i, f := range c.Storage.Filesystems {
		at := entry(c, "filesystems", i)
		checkDevice(at("device"), f.Device, report)
		checkFormat(at, f, isNew(c.Storage, f.Device), report)
		checkRoot(at, f, c.Storage, report)
	}
}

func checkMirror(m config.Mirror, report *document.Report) {
	partition := regexp.MustCompile(`^/dev/((s|h|v|xv)d[a-z]+\d+|\w+\dp\d+|disk/by-part(label|uuid)/.+|disk/.+-part\d+)$`)
	for _, d := range m.Disks {
		if partition.MatchString(d.Device) {
			report.Errorf(m.At, "%s is a partition; a mirror takes two whole disks", d.Device)
		}
	}
	if m.Size != 0 && m.Size < config.MinMirrorSize {
		report.Errorf(m.At, "STATE would have %d MiB, and needs %d", m.Size>>20, config.MinMirrorSize>>20)
	}
}

func checkDisk(at locator, d types.Disk, report *document.Report) {
	if d.Device == bootDiskName && value(d.WipeTable) {
		report.Errorf(at("wipeTable"), "%v", errWipeBootDisk)
	}
	for j, p := range d.Partitions {
		partition := at(fmt.Sprintf("partitions.%d", j))
		start, size := value(p.StartMiB), value(p.SizeMiB)
		if min(start, size) < 0 || max(start, size) > 1<<40 {
			report.Errorf(partition, "the start or the size is out of range")
		}
		if d.Device != bootDiskName {
			continue
		}
		if err := checkOnBootDisk(p); err != nil {
			report.Errorf(partition, "%v", err)
		}
	}
}

func checkArray(at locator, a types.Raid, report *document.Report) {
	if !validName(a.Name, maxArrayName) {
		report.Errorf(at("name"), "expected up to %d letters, digits, '_', '.' and '-' that begin with a letter or a digit", maxArrayName)
	}
	level, known := raidLevel(value(a.Level))
	active := len(a.Devices) - value(a.Spares)
	switch {
	case value(a.Level) == "linear":
		report.Errorf(at("level"), "not supported: the kernel has no linear RAID; use raid0")
	case value(a.Spares) < 0:
		report.Errorf(at("spares"), "must not be negative")
	case known && len(a.Devices) > 0 && active < leastMembers(level):
		report.Errorf(at("devices"), "%s needs at least %d devices besides its spares", *a.Level, leastMembers(level))
	}
	for j, device := range a.Devices {
		member := at(fmt.Sprintf("devices.%d", j))
		checkDevice(member, string(device), report)
		if strings.HasPrefix(string(device), arrayDir) {
			report.Errorf(member, "not supported: an array of arrays; use raid10")
		}
	}
	for j, option := range a.Options {
		_, given, _ := strings.Cut(string(option), "=")
		if slices.ContainsFunc([]string{"0.9", "0.90", "ddf", "imsm"}, func(old string) bool { return old == given || old == string(option) }) {
			report.Errorf(at(fmt.Sprintf("options.%d", j)), "not supported: metadata other than 1.0, 1.1 and 1.2")
		}
	}
}

// checkDevice refuses the names of the system's partitions, here and on other systems.
func checkDevice(at document.Position, name string, report *document.Report) {
	dir, label := path.Split(name)
	byLabel := dir == "/dev/disk/by-label/" || dir == "/dev/disk/by-partlabel/"
	isSystem := label == "STATE" || strings.EqualFold(label, "root") || strings.EqualFold(label, "oem")
	switch {
	case byLabel && isSystem:
		report.Errorf(at, "not supported: the system's partitions on the boot disk cannot be formatted, encrypted or mounted elsewhere; add a partition, or use another disk")
	case strings.HasPrefix(name, bootDiskName):
		report.Errorf(at, "only storage.disks knows the boot disk by this name; label the partition, and use /dev/disk/by-partlabel")
	}
}

// namesState reports whether a device is STATE, or the root partition of another system, for which STATE stands.
func namesState(device string) bool {
	dir, label := path.Split(device)
	byLabel := dir == "/dev/disk/by-label/" || dir == "/dev/disk/by-partlabel/"
	isState := label == "STATE" || strings.EqualFold(label, "root")
	return byLabel && isState
}

// isNew reports whether a device is a partition or an array that the config itself lists, or
// an encrypted volume that cannot be an existing one.
func isNew(s types.Storage, device string) bool {
	if l, found := luksEntry(s, device); found {
		return value(l.WipeVolume) || !HasKeyFile(l)
	}
	for _, d := range s.Disks {
		for _, p := range d.Partitions {
			if device == "/dev/disk/by-partlabel/"+value(p.Label) {
				return true
			}
		}
	}
	return slices.ContainsFunc(s.Raid, func(a types.Raid) bool { return device == arrayDir+a.Name })
}

func checkFormat(at locator, f types.Filesystem, onNewDevice bool, report *document.Report) {
	format := value(f.Format)
	mountable := format != "swap" && format != "none"
	switch {
	case format == "":
		report.Errorf(at("format"), "format is missing; use ext4, xfs, swap or none")
		return
	case canCreate(format):
	case value(f.WipeFilesystem) || onNewDevice:
		report.Errorf(at("format"), "not supported: %s cannot be created; use ext4 or xfs", format)
	default:
		report.Warnf(at("format"), "%s cannot be created, so %s must hold it already", format, f.Device)
	}
	if !mountable && f.Path != nil {
		report.Errorf(at("path"), "%s has no mount point", format)
	}
	if !mountable && len(f.Options) > 0 {
		report.Errorf(at("options"), "not supported: options for %s; label and uuid have keys of their own", format)
	}
	if uuid := value(f.UUID); uuid != "" && format != "vfat" {
		if _, err := gpt.ParseGUID(uuid); err != nil {
			report.Errorf(at("uuid"), "expected a UUID")
		}
	}
}

// checkRoot catches the label by which Fedora CoreOS and Flatcar move their root filesystem.
func checkRoot(at locator, f types.Filesystem, s types.Storage, report *document.Report) {
	if !strings.EqualFold(value(f.Label), "root") || f.Path != nil || report.FailedAt(at("device")) {
		return
	}
	_, isEncrypted := luksEntry(s, f.Device)
	switch {
	case isEncrypted:
		report.Errorf(at("label"), "not supported: the root filesystem stays on the boot disk; mount the volume below /var, or encrypt STATE with boot_device.luks")
	case strings.HasPrefix(f.Device, arrayDir):
		report.Errorf(at("label"), "not supported: the root filesystem stays on the boot disk; mount the array below /var")
	default:
		report.Warnf(at("label"), "this does not become the root filesystem, which stays on the boot disk")
	}
}

func canCreate(format string) bool {
	return slices.Contains([]string{"ext4", "xfs", "swap", "none"}, format)
}
