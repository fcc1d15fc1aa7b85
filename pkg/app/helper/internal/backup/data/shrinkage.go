package data

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// This file notices that a service has lost much of its data since its last backup.

// minShrinkage keeps a few small files from counting as a loss.
const minShrinkage = 16 << 10

// journals are the files and directories in which databases keep writes until a checkpoint.
var journals = regexp.MustCompile(`[-.](wal|shm|journal)$|^(wal|pg_wal|pg_xlog|ib_logfile\d+|#innodb_redo|WiredTigerP?(Log|replog)\.\d+|.*(bin|bin-?log)\.\d{6,})$`)

// contentOf measures the copy of some data without what may shrink while nothing is lost: journals, and the files of
// a server whose dump is compared instead.
func (b *backup) contentOf(l location, source string) int64 {
	return b.usageOf(source, func(name string, isDir bool) bool {
		return journals.MatchString(path.Base(name)) || b.hasServerIn(l) && b.description.owns(name, isDir)
	})
}

// storedIn measures the files of a server that contentOf leaves out, also without journals.
func (b *backup) storedIn(l location, source string) int64 {
	if !b.hasServerIn(l) {
		return 0
	}
	all := b.usageOf(source, func(name string, _ bool) bool { return journals.MatchString(path.Base(name)) })
	return all - b.contentOf(l, source)
}

// checkShrinkage returns the warning about data that has shrunk, or "".
func (b *backup) checkShrinkage() string {
	const format = runs.Shrinkage + " to less than half of %s, so the earlier snapshots all stay; " +
		"first look at the application's data, because a restore replaces all that was written since; " +
		"if nothing is missing, agree with 'appctl backup -p %s %s --accept-size'; " +
		"if data is lost, bring back only this service's with 'appctl restore -p %[2]s %[3]s --snapshot %.8[4]s', " +
		"or the whole application of then with 'appctl restore -p %[2]s --snapshot %.8[4]s'; the sizes are in 'appctl snapshots -p %[2]s'"
	baselines := []transfer.Snapshot{b.owner.Baseline(b.earlier)}
	if b.taken.id != "" { // a snapshot without a dump would never take that baseline's place, even if its size is accepted
		withDumps := slices.DeleteFunc(slices.Clone(b.earlier), func(s transfer.Snapshot) bool { return !s.HasDump() })
		baselines = append(baselines, b.owner.Baseline(withDumps))
	}
	for _, baseline := range baselines {
		if before := b.shrinkageFrom(baseline); before != "" {
			return fmt.Sprintf(format, before, b.local.Group, b.service.Name, baseline.ID)
		}
	}
	return ""
}

// shrinkageFrom returns what an earlier snapshot had if less than half of that is left, or else "".
// The files of Redis say nothing, because it compacts them.
func (b *backup) shrinkageFrom(s transfer.Snapshot) string {
	tables, _ := strconv.Atoi(s.Tag(transfer.TablesTag)) // they may not have been counted
	if b.tables() >= 0 && 2*b.tables() < tables {
		return fmt.Sprint(tables, " tables")
	}
	hasFewerMounts := b.IsInherited && len(b.mounts) < len(s.Paths) // the plan of a deploy has shown that
	if len(b.savers()) > 0 || hasFewerMounts {
		return ""
	}
	now, before := b.measuresFor(s)
	if now < before/2 && before-now >= minShrinkage {
		return size.Human(uint64(before))
	}
	return ""
}

// measuresFor returns the sizes of the present data and of an earlier snapshot's data, measured in the same way.
// It returns zeros if no such measure exists.
func (b *backup) measuresFor(s transfer.Snapshot) (now, before int64) {
	hadServer := s.Tag(transfer.ServerTag) != "" || s.Tag(transfer.DumpTag) != ""
	hadOwnDump := slices.Contains(s.Paths, transfer.DumpPath)
	if hadServer != b.description.HasDumps() || hadOwnDump != (len(b.Dump) > 0) {
		return 0, 0
	}
	bothHaveDumps := s.Tag(transfer.DumpTag) != "" && b.taken.id != ""
	content, err := strconv.ParseInt(s.Tag(transfer.ContentTag), 10, 64)
	dumped, _ := strconv.ParseInt(s.Tag(transfer.DumpedTag), 10, 64) // it may have no dump
	stored, _ := strconv.ParseInt(s.Tag(transfer.StoredTag), 10, 64) // it may have no files of a server
	switch isOf070 := err != nil; {
	case isOf070 && bothHaveDumps: // the snapshot's size covers the dump and the other files
		return b.content + b.taken.bytes, s.Bytes()
	case isOf070 && hadServer:
		return 0, 0
	case isOf070:
		return b.bytes, s.Bytes()
	case bothHaveDumps:
		return b.content + b.taken.bytes, content + dumped
	case b.hasServerFiles() && !b.canDump(): // no dump will ever show a loss
		return b.content + b.stored, content + stored
	}
	return b.content, content
}
