package boot

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// A candidate is a disk that was looked at; err says why it has no table.
type candidate struct {
	path  string
	table *gpt.Table
	err   error
}

func (c candidate) has(partition gpt.GUID) bool {
	if c.table == nil {
		return false
	}
	_, found := c.table.Find(partition)
	return found
}

// errNoHome says that the slot may be there, but not yet the disk to prefer.
var errNoHome = errors.New("cannot find the disk that the boot loader came from")

// A slot is a root and its hash tree, on the disk that also has STATE.
type slot struct {
	candidate
	data, tree gpt.Partition
}

// find returns the slot whose partitions carry the halves of the root hash as their IDs.
// Several disks may have it, copies of each other: then the one that the boot loader came
// from counts, for its STATE belongs to it. Without a loader that is the first one.
func find(disks []candidate, root verity.Hash, loader gpt.GUID) (slot, error) {
	if loader != (gpt.GUID{}) {
		home := slices.IndexFunc(disks, func(d candidate) bool { return d.has(loader) })
		if home < 0 {
			return slot{}, fmt.Errorf("%w: no disk has a partition %v", errNoHome, loader)
		}
		disks = slices.Concat(disks[home:home+1], disks[:home], disks[home+1:])
	}
	dataID, treeID := root.Partitions()
	for _, d := range disks {
		if d.table == nil {
			continue
		}
		data, found := d.table.Find(dataID)
		if !found {
			continue
		}
		tree, found := d.table.Find(treeID)
		if !found {
			return slot{}, fmt.Errorf("cannot verify the root: %s has partition %d with it, but none with its hash tree, %v", d.path, data.Number, gpt.GUID(treeID))
		}
		return slot{d, data, tree}, nil
	}
	return slot{}, fmt.Errorf("cannot find the root: no disk has a partition %v (from roothash=); %s", gpt.GUID(dataID), describe(disks))
}

// describe lists what was found instead, so that one line tells a wrong hash from a
// missing driver.
func describe(disks []candidate) string {
	if len(disks) == 0 {
		return "there is no disk, or the initramfs lacks its driver"
	}
	var all []string
	for _, d := range disks {
		if d.table == nil {
			all = append(all, fmt.Sprintf("%s: %v", d.path, d.err))
			continue
		}
		var parts []string
		for _, p := range d.table.Partitions {
			text := fmt.Sprintf("%d %s", p.Number, p.Name)
			if p.Type.IsRoot() {
				text += " " + p.ID.String()
			}
			parts = append(parts, text)
		}
		if parts == nil {
			parts = []string{"no partitions"}
		}
		all = append(all, d.path+": "+strings.Join(parts, ", "))
	}
	return "found " + strings.Join(all, "; ")
}
