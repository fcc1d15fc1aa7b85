//go:build !client

package disks

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/coreos/ignition/v2/config/v3_5/types"
)

// A Remainder is the part of a template's storage that a copy of it lacks.
type Remainder struct {
	// Storage has the entries that lie only on blank devices. It wipes nothing.
	Storage types.Storage
	// Skipped are devices that are missing, or blank but cannot be set up by themselves.
	Skipped []string

	made    []string // names of the devices that Storage brings about
	present []string // names of devices that follow from ones with data
}

// Blank finds what can be set up without touching a device that holds anything.
func Blank(s types.Storage) Remainder {
	var r Remainder
	for _, d := range s.Disks {
		if d.Device == bootDiskName || !r.isBlank(d.Device) {
			continue
		}
		d.WipeTable = nil
		r.Storage.Disks = append(r.Storage.Disks, d)
		r.made = append(r.made, partitionNames(d)...)
	}
	r.addArrays(s.Raid)
	r.addEncrypted(s.Luks)
	for _, f := range s.Filesystems {
		if r.isBlank(f.Device) {
			f.WipeFilesystem = nil
			r.Storage.Filesystems = append(r.Storage.Filesystems, f)
		}
	}
	return r
}

func partitionNames(d types.Disk) (names []string) {
	whole, _, _ := find(d.Device) // isBlank reports a disk that is missing
	for i, p := range d.Partitions {
		number := cmp.Or(p.Number, i+1)
		suffix := strconv.Itoa(number)
		names = append(names, d.Device+"-part"+suffix, whole.Path+suffix, whole.Path+"p"+suffix,
			"/dev/disk/by-partlabel/"+value(p.Label), "/dev/disk/by-partuuid/"+value(p.GUID))
	}
	return names
}

// addArrays takes all arrays or none, because a node has one record of them.
func (r *Remainder) addArrays(arrays []types.Raid) {
	var devices, names []string
	for _, a := range arrays {
		names = append(names, arrayDir+a.Name)
		for _, device := range a.Devices {
			devices = append(devices, string(device))
		}
	}
	if r.takeAll(devices, names) {
		r.Storage.Raid = arrays
	}
}

// addEncrypted is addArrays for LUKS volumes.
func (r *Remainder) addEncrypted(volumes []types.Luks) {
	var devices, names []string
	volumes = slices.Clone(volumes)
	for i, v := range volumes {
		devices, names = append(devices, value(v.Device)), append(names, mappedNames(v.Name)...)
		volumes[i].WipeVolume = nil
	}
	if r.takeAll(devices, names) {
		r.Storage.Luks = volumes
	}
}

// takeAll reports whether all devices are blank, so that the named ones can be made of them.
func (r *Remainder) takeAll(devices, names []string) bool {
	blank := slices.DeleteFunc(slices.Clone(devices), func(device string) bool { return !r.isBlank(device) })
	if len(blank) == len(devices) {
		r.made = append(r.made, names...)
		return true
	}
	r.Skipped = append(r.Skipped, blank...)
	r.present = append(r.present, names...)
	return false
}

func (r *Remainder) isBlank(name string) bool {
	if slices.Contains(r.made, name) {
		return true
	}
	if slices.Contains(r.present, name) {
		return false
	}
	device, _, err := find(name)
	var held contents
	if err == nil {
		held, err = extent{device: device.Path, disk: device.Path, size: device.Size}.examine()
	}
	if err != nil {
		r.Skipped = append(r.Skipped, name)
		return false
	}
	return held.blank() || held.unfinished
}
