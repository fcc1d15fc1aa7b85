package plan

import (
	"maps"
	"path"
	"slices"
	"strings"
)

const (
	byLabel          = "/dev/disk/by-label"
	byPartitionLabel = "/dev/disk/by-partlabel"
)

// A deviceUse is a block device that a config names, and where.
type deviceUse struct {
	at     position
	device string
}

// lintDevices warns of block devices that nothing creates. Only a config makes arrays and mapped
// devices. A label may be on a disk already, so it is suspect only if the config gives another
// one that nothing uses.
func (p *planner) lintDevices() {
	if p.Group != "" || p.config.Partial || p.Failed() {
		return
	}
	created, uses := p.createdDevices(), p.deviceUses()
	unused := map[string]string{} // one device in each directory
	used := map[string]bool{}
	for _, use := range uses {
		used[use.device] = true
	}
	for _, device := range slices.Sorted(maps.Keys(created)) {
		if created[device] && !used[device] {
			unused[path.Dir(device)] = device
		}
	}
	for _, use := range uses {
		_, exists := created[use.device]
		switch dir := path.Dir(use.device); {
		case exists:
		case dir == "/dev/md":
			p.Warnf(use.at, "nothing creates %s; list the array in storage.raid", use.device)
		case dir == "/dev/mapper":
			p.Warnf(use.at, "nothing creates %s; list the volume in storage.luks, since there is no LVM or multipath", use.device)
		case unused[dir] != "":
			p.Warnf(use.at, "the config does not create %s; did you mean %s?", use.device, unused[dir])
		}
	}
}

// createdDevices returns the names that the config gives, and whether each has no purpose but to be referred to.
func (p *planner) createdDevices() map[string]bool {
	storage, created := p.config.Storage, map[string]bool{}
	for _, d := range storage.Disks {
		for _, partition := range d.Partitions {
			label := valueOr(partition.Label, "root")
			created[byPartitionLabel+"/"+label] = label != "root" && valueOr(partition.ShouldExist, true)
		}
	}
	for _, array := range storage.Raid {
		created["/dev/md/"+array.Name] = false
	}
	for _, volume := range storage.Luks {
		created["/dev/mapper/"+volume.Name] = false
	}
	for _, f := range storage.Filesystems {
		if f.Label != nil {
			created[byLabel+"/"+*f.Label] = f.Path == nil && valueOr(f.Format, "") != "swap"
		}
	}
	return created
}

func (p *planner) deviceUses() (uses []deviceUse) {
	storage, seen := p.config.Storage, map[string]bool{}
	add := func(at position, device string) {
		device = strings.NewReplacer("PARTLABEL=", byPartitionLabel+"/", "LABEL=", byLabel+"/").Replace(device)
		if !seen[device] && strings.HasPrefix(device, "/dev/") {
			uses, seen[device] = append(uses, deviceUse{at, device}), true
		}
	}
	for i, f := range storage.Filesystems {
		add(p.entry("storage.filesystems", i)("device"), f.Device)
	}
	for i, volume := range storage.Luks {
		add(p.entry("storage.luks", i)("device"), valueOr(volume.Device, ""))
	}
	for i, array := range storage.Raid {
		for _, device := range array.Devices {
			add(p.entry("storage.raid", i)("devices"), string(device))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		at := p.origin[name]
		if name == "/etc/fstab" {
			for _, line := range settingLines(p.wanted[name].Data) {
				add(at, strings.Fields(line)[0])
			}
		}
		if strings.HasPrefix(name, unitDir) && slices.Contains([]string{".mount", ".swap"}, path.Ext(name)) {
			settings := p.settingsOf(at, name)
			add(at, settings.Last("Mount", "What")+settings.Last("Swap", "What"))
		}
	}
	return uses
}
