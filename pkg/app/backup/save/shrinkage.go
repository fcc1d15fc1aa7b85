package save

import (
	"fmt"
	"path"
	"regexp"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/policy"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// This file measures the data for policy.Sizes, and warns of a loss.

// journals are the files and directories in which databases keep writes until a checkpoint.
var journals = regexp.MustCompile(`[-.](wal|shm|journal)$|^(wal|pg_wal|pg_xlog|ib_logfile\d+|#innodb_redo|WiredTigerP?(Log|replog)\.\d+|.*(bin|bin-?log)\.\d{6,})$`)

// contentOf measures the copy of some data without what may shrink while nothing is lost: journals, and the files of
// a server whose dump is compared instead.
func (b *backup) contentOf(l locate.Location, source string) int64 {
	return b.usageOf(source, func(name string, isDir bool) bool {
		return journals.MatchString(path.Base(name)) || b.db.hasServerIn(l) && b.db.description.OwnsInMount(name, isDir)
	})
}

// noteSize takes the result of contentOf. The files of a server come and go with its compactions.
func (b *backup) noteSize(l locate.Location, source string, content int64) {
	if b.capture.byMount == nil {
		b.capture.byMount = map[string]int64{}
	}
	if b.db.hasServerIn(l) {
		return
	}
	if !b.hasContent(source) { // it may have directories
		content = 0
	}
	b.capture.byMount[locate.StagedName(l.Target)] = content
}

// storedIn measures the files of a server that contentOf leaves out, also without journals.
func (b *backup) storedIn(l locate.Location, source string) int64 {
	if !b.db.hasServerIn(l) {
		return 0
	}
	all := b.usageOf(source, func(name string, _ bool) bool { return journals.MatchString(path.Base(name)) })
	return all - b.contentOf(l, source)
}

// checkShrinkage returns the warning about data that has shrunk, or "".
func (b *backup) checkShrinkage() string {
	const format = "the data has shrunk to less than half of %s, so the earlier snapshots all stay; " +
		"first look at the application's data, because a restore replaces all that was written since; " +
		"if nothing is missing, agree with 'appctl backup -p %s %s --accept-size'; " +
		"if data is lost, bring back only this service's with 'appctl restore -p %[2]s %[3]s --snapshot %.8[4]s', " +
		"or the whole application of then with 'appctl restore -p %[2]s --snapshot %.8[4]s'; the sizes are in 'appctl snapshots -p %[2]s'"
	baselines := []transfer.Snapshot{b.repo.Owner.Baseline(b.earlier)}
	if b.taken.id != "" { // a snapshot without a dump would never take that baseline's place, even if its size is accepted
		withDumps := slices.DeleteFunc(slices.Clone(b.earlier), func(s transfer.Snapshot) bool { return !s.HasDump() })
		baselines = append(baselines, b.repo.Owner.Baseline(withDumps))
	}
	for _, baseline := range baselines {
		if before := b.sizes().ShrinkageFrom(baseline); before != "" {
			return fmt.Sprintf(format, before, b.op.Local.Group, b.repo.Service.Name, baseline.ID)
		}
	}
	return ""
}

func (b *backup) sizes() policy.Sizes {
	return policy.Sizes{
		Bytes: b.capture.bytes, Content: b.capture.content, Stored: b.capture.stored, Dumped: b.taken.bytes, Tables: b.db.tables(), Mounts: len(b.capture.mounts),
		ByMount:            b.capture.byMount,
		Keys:               b.db.keys(),
		IsInherited:        b.repo.Settings.IsInherited,
		IsCompacted:        len(b.db.savers()) > 0,
		HasServer:          b.db.description.HasDumps(),
		HasDump:            b.taken.id != "",
		HasDumpCommand:     len(b.repo.Settings.Dump) > 0,
		HasOnlyServerFiles: b.db.hasServerFiles() && !b.db.canDump(),
	}
}
