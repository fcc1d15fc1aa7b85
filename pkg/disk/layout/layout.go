// Package layout knows what a corebox disk looks like: an EFI system partition, two slots
// for the root and its hash tree, and STATE for everything else. The image builder writes
// disks with it, and so does the installer on a running node.
//
// The types are those of the Discoverable Partitions Specification. The IDs of a slot's
// two partitions are the halves of its root hash, so that a kernel finds its own root.
package layout

import (
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// Sizes that cannot change once a disk is in the field. A slot takes five times what the
// first release filled, the ESP four times four of its kernels.
const (
	ESPSize    = 1 << 30
	RootSize   = 1 << 30
	VeritySize = 16 << 20
	MinState   = ext4.Size // STATE takes what is left, at least this
	MinDisk    = ESPSize + 2*(RootSize+VeritySize) + MinState + 2*gpt.Align
)

// A Slot is one version of the root with its hash tree.
type Slot struct {
	Hash       verity.Hash
	Root, Tree *io.SectionReader // exactly the file system, and exactly the tree
}

// A Disk is what Write puts on one.
type Disk struct {
	Size   int64
	Sector int        // 512 or 4096
	Seed   []byte     // the IDs of the disk and of what is not in a slot come from it
	ESP    []fat.File // see BootFiles
	Slots  []Slot     // A and, when there is one, B
	GRUB   []byte     // the file at GRUBPath; without it, only UEFI boots the disk
	// KernelsLast puts the kernels at the end of the ESP, right before slot A. A compressor of
	// the disk then finds the modules of the initramfs again in the root.
	KernelsLast bool
	// StateAttributes are further attribute bits of STATE's partition.
	StateAttributes uint64
}

// Target is what a disk is written to.
type Target interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
}

// ID derives a GUID (version 8 of RFC 9562: from a hash) from a seed and a purpose.
func ID(seed []byte, purpose string) gpt.GUID {
	sum := sha256.Sum256(append([]byte(purpose+"\x00"), seed...))
	id := gpt.GUID(sum[:16])
	id[6], id[8] = id[6]&0x0f|0x80, id[8]&0x3f|0x80
	return id
}

// Empty is the ID of the partitions of a slot that holds nothing: the same on all disks.
func Empty(name string) gpt.GUID { return ID(nil, "empty "+name) }

// table plans the partitions.
func (d Disk) table() (*gpt.Table, error) {
	if d.Size < MinDisk {
		return nil, fmt.Errorf("cannot use a disk of %d MiB: corebox needs %d", d.Size>>20, int64(MinDisk)>>20)
	}
	t := gpt.New(ID(d.Seed, "disk"), d.Size, d.Sector)
	type row struct {
		gpt.Partition
		size int64
	}
	rows := []row{{gpt.Partition{Type: gpt.ESP, ID: ID(d.Seed, "ESP"), Name: "ESP"}, ESPSize}}
	rootType, treeType := gpt.SlotTypes(d.arch())
	for i, letter := range []string{"A", "B"} {
		root := gpt.Partition{Type: rootType, ID: Empty("ROOT-" + letter), Name: "ROOT-" + letter, Attributes: gpt.ReadOnly | gpt.NoAuto}
		tree := gpt.Partition{Type: treeType, ID: Empty("VERITY-" + letter), Name: "VERITY-" + letter, Attributes: gpt.ReadOnly | gpt.NoAuto}
		if i < len(d.Slots) {
			data, hashes := d.Slots[i].Hash.Partitions()
			root.ID, tree.ID = data, hashes
		}
		rows = append(rows, row{root, RootSize}, row{tree, VeritySize})
	}
	rows = append(rows, row{gpt.Partition{Type: gpt.Var, ID: ID(d.Seed, "STATE"), Name: "STATE", Attributes: gpt.GrowFileSystem | d.StateAttributes}, 0})
	for _, r := range rows {
		if _, err := t.Add(r.Partition, r.size); err != nil {
			return nil, err
		}
	}
	return t, nil
}
