package boot

import (
	"errors"
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/owndisk"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// A candidate is a disk that was looked at; err says why it has no table.
type candidate struct {
	path  string
	table *gpt.Table
	err   error
	trace owndisk.Trace
	wwid  string // the same for all paths to one disk; may be empty
}

func (c candidate) hasState() bool {
	_, found := c.table.FindType(gpt.Var)
	return found
}

func (c candidate) has(partition gpt.GUID) bool {
	if c.table == nil {
		return false
	}
	_, found := c.table.Find(partition)
	return found
}

// errNoHome says that the slot may be there, but not on the disk to use.
var errNoHome = errors.New("cannot find the disk that the boot loader came from")

// A slot is a root and its hash tree, on the disk that also has STATE.
type slot struct {
	candidate
	data, tree gpt.Partition
	// doubt says why the disk may not be the one that the firmware started. Its root is
	// verified and so can be used, but NOTHING else on it is read or written.
	doubt error
}

// find returns the first slot whose partitions carry the halves of the root hash as their IDs.
func find(disks []candidate, root verity.Hash) (slot, error) {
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
		return slot{candidate: d, data: data, tree: tree}, nil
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
