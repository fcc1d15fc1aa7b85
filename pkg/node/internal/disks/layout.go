package disks

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

const linuxData = "0fc63daf-8483-4772-8e79-3d69d8477de4"

// arrange edits a table in memory by Ignition's rules: a partition that matches is kept, one
// that does not is an error unless wipePartitionEntry is set. A partition without a number is
// matched by its label, so that a second run finds the work of the first.
func arrange(table *gpt.Table, wanted []types.Partition) error {
	// Deletions come first, because they change what fills a gap, and numbered partitions next.
	rank := func(w types.Partition) int {
		if !shouldExist(w) {
			return 0
		} else if w.Number != 0 {
			return 1
		}
		return 2
	}
	wanted = slices.SortedStableFunc(slices.Values(wanted), func(a, b types.Partition) int { return rank(a) - rank(b) })
	var missing []types.Partition
	before := *table // without the deleted partitions, but with those that are replaced
	before.Partitions = slices.Clone(table.Partitions)
	for _, w := range wanted {
		i := indexOf(table, w)
		switch {
		case i < 0:
		case shouldExist(w) && matches(&before, table.Partitions[i], w):
			continue
		case shouldExist(w) && value(w.Resize) && differsOnlyInSize(&before, table.Partitions[i], w):
			if err := enlarge(table, &table.Partitions[i], mib(w.SizeMiB)); err != nil {
				return err
			}
			continue
		case value(w.WipePartitionEntry):
			table.Partitions = slices.Delete(table.Partitions, i, i+1)
		default:
			return fmt.Errorf("partition %d exists and differs from the config; set wipe_partition_entry or wipe_table to replace it", table.Partitions[i].Number)
		}
		if shouldExist(w) {
			missing = append(missing, w)
		} else {
			before.Partitions = slices.Clone(table.Partitions)
		}
	}
	for _, w := range missing {
		if w.Number == 0 {
			w.Number = unusedNumber(table, wanted)
		}
		if err := add(table, w); err != nil {
			return err
		}
	}
	slices.SortFunc(table.Partitions, func(a, b gpt.Partition) int { return a.Number - b.Number })
	return nil
}

// unusedNumber returns the lowest number that neither the table nor the config has.
func unusedNumber(table *gpt.Table, wanted []types.Partition) int {
	for n := 1; ; n++ {
		inTable := slices.ContainsFunc(table.Partitions, func(p gpt.Partition) bool { return p.Number == n })
		inConfig := slices.ContainsFunc(wanted, func(p types.Partition) bool { return p.Number == n })
		if !inTable && !inConfig {
			return n
		}
	}
}

// indexOf finds a partition by its number or, if the config gives none, by its label.
func indexOf(table *gpt.Table, w types.Partition) int {
	return slices.IndexFunc(table.Partitions, func(p gpt.Partition) bool {
		if w.Number != 0 {
			return p.Number == w.Number
		}
		return p.Name == value(w.Label)
	})
}

func differsOnlyInSize(table *gpt.Table, p gpt.Partition, w types.Partition) bool {
	w.SizeMiB = nil
	return matches(table, p, w)
}

// enlarge gives a partition a size, or with 0 all the space behind it. It does not shrink
// one, as Ignition would, because that cuts off the filesystem.
func enlarge(table *gpt.Table, p *gpt.Partition, size int64) error {
	most := p.Size + max(0, freeSpace(table, p.End()))
	size = cmp.Or(size, most)
	switch {
	case size < p.Size:
		return fmt.Errorf("partition %d has %d MiB and would lose data if it shrank; set wipe_partition_entry in place of resize", p.Number, p.Size>>20)
	case size > most:
		return fmt.Errorf("partition %d does not fit: it can grow to %d MiB", p.Number, most>>20)
	}
	p.Size = size
	return nil
}

func shouldExist(w types.Partition) bool { return w.ShouldExist == nil || *w.ShouldExist }

// matches takes an absent size for any size, and a size of 0 for all the space that there is.
func matches(table *gpt.Table, p gpt.Partition, w types.Partition) bool {
	if w.SizeMiB != nil && *w.SizeMiB == 0 && freeSpace(table, p.End()) >= gpt.Align {
		return false
	}
	return cmp.Or(mib(w.StartMiB), p.Start) == p.Start && cmp.Or(mib(w.SizeMiB), p.Size) == p.Size &&
		cmp.Or(value(w.Label), p.Name) == p.Name && guidOr(w.GUID, p.ID) == p.ID && guidOr(w.TypeGUID, p.Type) == p.Type
}

// add places a partition. By default it starts at the largest gap, and fills its gap.
func add(table *gpt.Table, w types.Partition) error {
	p := gpt.Partition{
		Number: w.Number, Name: value(w.Label), Start: mib(w.StartMiB),
		ID: guidOr(w.GUID, gpt.RandomGUID()), Type: guidOr(w.TypeGUID, guidOr(new(linuxData), gpt.GUID{})),
	}
	gap := func(start int64) int64 { return freeSpace(table, start) }
	if p.Start == 0 {
		p.Start = gpt.Align
		for _, other := range table.Partitions {
			if start := (other.End() + gpt.Align - 1) / gpt.Align * gpt.Align; gap(start) > gap(p.Start) {
				p.Start = start
			}
		}
	}
	p.Size = cmp.Or(mib(w.SizeMiB), gap(p.Start))
	if p.Size <= 0 || p.Size > gap(p.Start) {
		return fmt.Errorf("partition %d does not fit: %d MiB are free there", p.Number, max(0, gap(p.Start))>>20)
	}
	table.Partitions = append(table.Partitions, p)
	return table.Check()
}

// freeSpace returns the bytes from an offset to the next partition or to the end of the disk.
func freeSpace(table *gpt.Table, start int64) int64 {
	const backupTable = 20 << 10
	end := table.Size() - backupTable
	for _, other := range table.Partitions {
		if other.End() > start {
			end = min(end, other.Start)
		}
	}
	return end/gpt.Align*gpt.Align - start
}

func mib(n *int) int64 { return int64(value(n)) << 20 }

// guidOr parses a GUID that has been validated.
func guidOr(text *string, fallback gpt.GUID) gpt.GUID {
	if id, err := gpt.ParseGUID(value(text)); err == nil {
		return id
	}
	return fallback
}

func value[T any](pointer *T) (v T) {
	if pointer != nil {
		return *pointer
	}
	return v
}
