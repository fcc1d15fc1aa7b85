package takeover

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// This file compares the old server's disks and boot path with the node's. It does no I/O.

// compare decides what the node takes over, and names the rest.
func (o *order) compare(f facts, n needs) {
	o.Before = f.Network.State
	if o.Request.Network == nil {
		o.Lacks = append(o.Lacks, f.Network.Lacks...)
	}
	o.takeMirror(f.Disks, n)
	o.takeMounts(f, n)
	if slices.ContainsFunc(o.erased(), func(d disk) bool { return d.Encrypted }) {
		o.Warnings = append(o.Warnings, "the old system has an encrypted volume, and the node will not be encrypted; 'corebox install' in a rescue system can encrypt it")
	}
	if len(f.Swap) > 0 {
		o.Lacks = append(o.Lacks, "the swap space on "+strings.Join(f.Swap, " and "))
	}
	o.checkBootPath(f)
}

// holds takes the kernel's name of a block device.
func (d disk) holds(device string) bool {
	return path.Base(d.Path) == device || slices.Contains(d.Volumes, device)
}

func (o order) erases(device string) bool {
	return slices.ContainsFunc(o.erased(), func(d disk) bool { return d.holds(device) })
}

// protects reports whether two disks are in an array that survives the loss of one of them.
func (d disk) protects(other disk) bool {
	return d.Path != other.Path && slices.ContainsFunc(d.Redundant, other.holds)
}

// takeMirror keeps the redundancy of the boot disk, if the operator has given up a second disk of its array.
func (o *order) takeMirror(all []disk, n needs) {
	isProtected := func(d disk) bool { return slices.ContainsFunc(all, d.protects) }
	if o.Request.config().Mirror != nil || !slices.ContainsFunc(o.erased(), isProtected) {
		return
	}
	obstacle := "its boot disk was in no array"
	if partners := lists.Filter(all, o.Disk.protects); len(partners) > 0 {
		obstacle = fmt.Sprintf("with --wipe %s it would get a mirror", partners[0].Path)
	}
	for _, other := range lists.Filter(o.Wiped, o.Disk.protects) {
		obstacle = o.whyNoMirror(other, n)
		if obstacle == "" {
			o.Mirror = other.Path
			return
		}
	}
	o.Warnings = append(o.Warnings, "the server has redundant disks, but one failed disk will lose all of the node's data: "+obstacle)
}

// whyNoMirror returns "" if a first boot can mirror the boot disk to another.
func (o order) whyNoMirror(other disk, n needs) string {
	const leastSize = layout.MinDisk + 64<<20 // with the array's metadata
	var report document.Report
	merged := config.Load("config", config.WithVendorData(o.Request.Config, mirrorConfig("/dev/other")), config.Options{}, &report)
	switch {
	case other.Sector != o.Disk.Sector:
		return "a mirror needs disks with the same sector size"
	case min(other.Size, o.Disk.Size) < leastSize:
		return fmt.Sprintf("a mirror needs disks of %d MiB", int64(leastSize)>>20)
	case n.disks.missing(other.Drivers) != "":
		return "this image cannot boot from " + other.Path
	case o.Request.setsUpDisks(), report.Failed(), merged.Mirror == nil:
		return "the config decides about the disks, so ask for a mirror there, with boot_device.mirror"
	}
	return ""
}

// mirrorConfig goes into the seed as vendor data, which provisioning merges with the operator's config.
// It does not allow the other disk to be erased, so a name that has come to mean another disk costs no data.
func mirrorConfig(other string) []byte {
	return fmt.Appendf(nil, "variant: fcos\nversion: 1.5.0\nboot_device: {mirror: {devices: [%s, %q]}}\n", config.BootDisk, other)
}

// checkBootPath warns if something else than the boot disk's own loader has started the server. No test
// before the write can show that, because the live system starts without the firmware.
func (o *order) checkBootPath(f facts) {
	canBoot := func(d disk) bool { return (f.UEFI && d.HasESP) || (!f.UEFI && d.HasBootCode) }
	rivals := lists.Filter(o.spared(f.Disks), func(d disk) bool {
		hasBootFiles := slices.ContainsFunc(f.Mounts, func(m mounted) bool { return isWithin(m.Path, "/boot", "/efi") && d.holds(m.Device) })
		return canBoot(d) && (d.HasRoot || hasBootFiles || !canBoot(o.Disk)) && !d.sharesVolume(o.Disk)
	})
	atLinode := f.Vendor == "Linode" || f.Vendor == "Akamai"
	const consequence = ", so the hoster's own loader starts the server, and will not start corebox; "
	warning := ""
	switch {
	case len(rivals) > 0:
		warning = fmt.Sprintf("%s has a boot loader and is not erased, so the firmware may go on starting that; put %s first in the boot order", rivals[0].Path, o.Disk.Path)
	case atLinode && !canBoot(o.Disk):
		warning = o.Disk.Path + " has no boot loader" + consequence + "FIRST set the kernel of the Linode's configuration profile to Direct Disk"
	case (o.Disk.HasRoot || o.Disk.IsBare) && !canBoot(o.Disk):
		warning = o.Disk.Path + " has no boot loader" + consequence + "FIRST tell the hoster to boot the disk itself"
	case f.NetworkBoot:
		warning = "the firmware has started the server from the network, so the hoster decides what boots next; " +
			`turn its rescue mode off and, if it asks for the path of an EFI boot loader as OVH does, give \EFI\BOOT\BOOTX64.EFI (BOOTAA64.EFI on arm64)`
	default:
		return
	}
	o.Warnings = append(o.Warnings, warning)
}

// A workload is a container or a volume of the old system.
type workload struct {
	Kind     string // in the plural, with the engine's name
	Name     string // "" for an anonymous volume
	Device   string // that stores it, by the kernel's name, or "" if that is not known
	IsShared bool   // it is on another host
}

// describeWorkloads returns a line for each kind. The others are KNOWN to be on a disk that is not erased, or on another host.
func (o order) describeWorkloads(all []workload, disks []disk) (erased, others []string) {
	isErased := func(w workload) bool {
		isOnDisk := slices.ContainsFunc(disks, func(d disk) bool { return d.holds(w.Device) }) // an image file is not
		return !w.IsShared && (!isOnDisk || o.erases(w.Device))
	}
	others = listWorkloads(slices.DeleteFunc(slices.Clone(all), isErased))
	erased = listWorkloads(slices.DeleteFunc(slices.Clone(all), func(w workload) bool { return !isErased(w) }))
	return erased, others
}

func listWorkloads(all []workload) (lines []string) {
	const most = 50
	var kinds []string
	names, count := map[string][]string{}, map[string]int{}
	for _, w := range all {
		if count[w.Kind] == 0 {
			kinds = append(kinds, w.Kind)
		}
		count[w.Kind]++
		if w.Name != "" && len(names[w.Kind]) < most {
			names[w.Kind] = append(names[w.Kind], fmt.Sprintf("%.100s", w.Name))
		}
	}
	for _, kind := range kinds {
		listed := names[kind]
		switch rest := count[kind] - len(listed); {
		case len(listed) == 0:
			listed = []string{fmt.Sprintf("%d without a name", rest)}
		case rest > 0:
			listed = append(listed, fmt.Sprintf("and %d more", rest))
		}
		lines = append(lines, kind+": "+strings.Join(listed, ", "))
	}
	return lines
}
