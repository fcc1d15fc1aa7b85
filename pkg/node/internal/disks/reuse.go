//go:build !client

package disks

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/trailer"
)

// This file protects the data that a disk keeps when it gets a new table.

// checkNotStale refuses a table that is a leftover on a disk that is now used whole. mdadm, for
// one, overwrites only the primary copy, and writing that again would destroy the superblock.
func checkNotStale(d *disk.Disk, found *gpt.Table) error {
	held, err := examine(io.NewSectionReader(d, 0, d.Size))
	if found.Damage != nil && err != nil {
		return err
	}
	usedWhole := found.Damage != nil && held.Type != ""
	if usedWhole || held.member != nil {
		return fmt.Errorf("holds %s; set wipe_table to erase it", held.kind())
	}
	if found.Size() >= d.Size {
		return nil
	}
	// A member of a mirror shows the table of the array, whose backup would move onto the metadata.
	kind, err := trailer.Type(d, d.Size)
	if kind != "" {
		return fmt.Errorf("holds %s; set wipe_table to erase it", kind)
	}
	return err
}

// keepEnd gives a last partition the end that it had in the old table. Other tools, Ignition
// among them, fill a disk to its last usable sector, and so does the filesystem.
func keepEnd(table, old *gpt.Table) {
	alignedEnd := freeSpace(gpt.New(table.ID, table.Size(), 512), 0)
	for i, p := range table.Partitions {
		for _, before := range old.Partitions {
			if p.Start == before.Start && p.End() == alignedEnd && before.Size > p.Size {
				table.Partitions[i].Size = before.Size
			}
		}
	}
}

// wipeAround erases the signatures at both ends of a disk, but nothing within a partition of its
// new table: the filesystem there may be one to keep.
func wipeAround(d *disk.Disk, table *gpt.Table) error {
	tail := max(0, d.Size-gpt.Align)
	for _, p := range table.Partitions {
		tail = max(tail, p.End())
	}
	zeros := make([]byte, min(gpt.Align, d.Size))
	if _, err := d.WriteAt(zeros, 0); err != nil {
		return err
	}
	_, err := d.WriteAt(zeros[:d.Size-tail], tail)
	return err
}

// claimedSize returns the size that a filesystem claims, or 0 for a format that is not read.
func claimedSize(r io.ReaderAt, format string) (int64, error) {
	switch format {
	case "ext4":
		return ext4.SizeOf(r)
	case "xfs":
		const blockSizeAt, blocksAt = 4, 8
		super := make([]byte, 16)
		_, err := r.ReadAt(super, 0)
		return int64(binary.BigEndian.Uint32(super[blockSizeAt:])) * int64(binary.BigEndian.Uint64(super[blocksAt:])), err
	}
	return 0, nil
}
