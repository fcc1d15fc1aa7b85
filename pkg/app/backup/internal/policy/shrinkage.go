package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/base/size"
)

const (
	// MinShrinkage keeps a few small files from counting as a loss, unless they were all that a mount had.
	MinShrinkage = 16 << 10
	// oneDirectory is the size of a mount that has only empty files, such as locks.
	oneDirectory = 4 << 10
)

// Sizes are what a backup has measured of a service's data, and how it has saved that.
type Sizes struct {
	Bytes   int64
	Content int64 // see transfer.ContentTag
	Stored  int64 // see transfer.StoredTag
	Dumped  int64 // see transfer.DumpedTag
	Tables  int   // -1 if they were not counted
	Keys    int   // of Redis, without those that expire; -1 if they were not counted
	Mounts  int   // the paths of the snapshot
	// ByMount has the sizes for transfer.MountTag. A mount without any file has 0.
	ByMount map[string]int64

	IsInherited        bool
	IsCompacted        bool // its server rewrites its files, as Redis does, so their size says nothing
	HasServer          bool // of a kind that can have dumps
	HasDump            bool // of that server
	HasDumpCommand     bool
	HasOnlyServerFiles bool // that server gets no dumps
}

// ShrinkageFrom returns what an earlier snapshot had if less than half of that is left, or else "".
func (z Sizes) ShrinkageFrom(s transfer.Snapshot) string {
	tables, _ := strconv.Atoi(s.Tag(transfer.TablesTag)) // they may not have been counted
	if z.Tables >= 0 && 2*z.Tables < tables {
		return fmt.Sprint(tables, " tables")
	}
	keys, _ := strconv.Atoi(s.Tag(transfer.KeysTag)) // likewise
	if hasLostKeys(z.Keys, keys) {
		return fmt.Sprint(keys, " keys")
	}
	if before := z.emptiedMount(s); before != "" && !z.IsCompacted {
		return before
	}
	hasFewerMounts := z.IsInherited && z.Mounts < len(s.Paths) // the plan of a deploy has shown that
	if z.IsCompacted || hasFewerMounts {
		return ""
	}
	now, before := z.measuresFor(s)
	if now < before/2 && before-now >= MinShrinkage {
		return size.Human(uint64(before))
	}
	return ""
}

// emptiedMount finds a loss that a larger mount hides. It asks for more than half, because one mount may have only logs.
func (z Sizes) emptiedMount(s transfer.Snapshot) string {
	for _, name := range slices.Sorted(maps.Keys(z.ByMount)) {
		before, _ := strconv.ParseInt(s.Tag(transfer.MountTag+name+":"), 10, 64) // it may not have had that mount
		now := z.ByMount[name]
		hasLostAll := now == 0 && before > oneDirectory
		hasLostMost := now < before/4 && before-now >= MinShrinkage
		if hasLostAll || hasLostMost {
			return size.Human(uint64(before)) + " in " + cmp.Or(transfer.Snapshot{Paths: []string{transfer.FilesPath + name}}.Targets()...)
		}
	}
	return ""
}

// Tags returns the tags with which a later backup compares each mount.
func (z Sizes) Tags() (tags []string) {
	for _, name := range slices.Sorted(maps.Keys(z.ByMount)) {
		tags = append(tags, fmt.Sprintf("%s%s:%d", transfer.MountTag, name, z.ByMount[name]))
	}
	return tags
}

// hasLostKeys does not count the few keys that come and go with locks and queues.
func hasLostKeys(now, before int) bool {
	const few = 10
	hasLostAll := now == 0 && before > 1
	hasLostMost := now >= 0 && 2*now < before && before-now >= few
	return hasLostAll || hasLostMost
}

// measuresFor returns the sizes of the present data and of an earlier snapshot's data, measured in the same way.
// It returns zeros if no such measure exists.
func (z Sizes) measuresFor(s transfer.Snapshot) (now, before int64) {
	hadServer := s.Tag(transfer.ServerTag) != "" || s.Tag(transfer.DumpTag) != ""
	hadOwnDump := slices.Contains(s.Paths, transfer.DumpPath)
	if hadServer != z.HasServer || hadOwnDump != z.HasDumpCommand {
		return 0, 0
	}
	bothHaveDumps := s.Tag(transfer.DumpTag) != "" && z.HasDump
	content, err := strconv.ParseInt(s.Tag(transfer.ContentTag), 10, 64)
	dumped, _ := strconv.ParseInt(s.Tag(transfer.DumpedTag), 10, 64) // it may have no dump
	stored, _ := strconv.ParseInt(s.Tag(transfer.StoredTag), 10, 64) // it may have no files of a server
	switch isOf070 := err != nil; {
	case isOf070 && bothHaveDumps: // the snapshot's size covers the dump and the other files
		return z.Content + z.Dumped, s.Bytes()
	case isOf070 && hadServer:
		return 0, 0
	case isOf070:
		return z.Bytes, s.Bytes()
	case bothHaveDumps:
		return z.Content + z.Dumped, content + dumped
	case z.HasOnlyServerFiles: // no dump will ever show a loss
		return z.Content + z.Stored, content + stored
	}
	return z.Content, content
}
