package data

import (
	"bufio"
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/base/cron"
)

// This file takes the dump of a server that the node has recognised, and decides when a dump is due.

// A takenDump is the result of an attempt. It has either an ID or a failure.
type takenDump struct {
	id      string // see transfer.DumpTag
	bytes   int64
	added   int64 // to the repository
	tables  int   // how many it must have, or -1
	took    time.Duration
	failure error
}

// limit lowers the count of the tables that both copies must have. The dump may be from an attempt before that count began.
func (d takenDump) limit(tables int) int {
	if d.id == "" {
		return tables
	}
	return min(tables, d.tables)
}

// maxDumpAge lets the last backup of a day be an hour late.
const maxDumpAge = 25 * time.Hour

func (b *backup) isDumpDue(request transfer.Backup) bool {
	schedule, err := cron.Parse(b.When())
	if request.By != transfer.BySchedule || err != nil {
		return true
	}
	now := time.Now()
	if b.isHourly {
		return isDumpDue(b.owner.Own(b.earlier), now, now.Add(time.Hour))
	}
	return isDumpDue(b.owner.Own(b.earlier), now, schedule.Next(now))
}

// isDumpDue takes a service's earlier snapshots, and the times of this scheduled backup and the next. The last backup
// of a day in UTC gets the dump, because that is the snapshot which restic keeps for the day, the week and the month.
func isDumpDue(earlier []transfer.Snapshot, now, next time.Time) bool {
	const day = 24 * time.Hour
	if len(earlier) == 0 || !now.Truncate(day).Equal(next.Truncate(day)) {
		return true
	}
	latest := earlier[len(earlier)-1]
	hasProblem := latest.Tag(transfer.StateTag) != "" || latest.Trial() == transfer.Failed // which a backup without a dump would hide
	if hasProblem || slices.Contains(latest.Tags, transfer.UsedDump) {
		return true
	}
	return !slices.ContainsFunc(earlier, func(s transfer.Snapshot) bool { return s.HasDump() && now.Sub(s.Time).Abs() < maxDumpAge })
}

// saveDump puts the dump into a snapshot of its own.
func (b *backup) saveDump(ctx context.Context) takenDump {
	dump, isComplete := takenDump{id: newID()}, false
	tags := []string{transfer.DumpOfTag + b.service.Name, transfer.ClusterTag + b.owner.Cluster, transfer.DumpTag + dump.id}
	one := run{args: []string{"backup", "--stdin", "--stdin-filename", path.Base(transfer.DumpPath), "--host", b.local.Group, "--tag", strings.Join(tags, ",")}}
	one.stdin = func(ctx context.Context, to io.Writer) error {
		out := &countingWriter{Writer: to}
		err := b.dumpTo(ctx, out)
		dump.bytes, isComplete = out.bytes, err == nil
		return err
	}
	summary, err := b.save(ctx, one)
	dump.added = summary.stored()
	if err == nil && !isComplete {
		err = errors.New("restic has ended before the dump did")
	}
	if errors.Is(err, errNoSpace) && b.IsInDirectory() {
		err = errors.Join(err, b.do(ctx, "prune", "--max-repack-size", "0")) // what it has written so far
	}
	if err != nil {
		return takenDump{failure: err}
	}
	dump.tables = b.described.Recount(ctx)
	return dump
}

// dumpTo lets the server write at its own pace, so that its locks do not wait for the network.
func (b *backup) dumpTo(ctx context.Context, to io.Writer) error {
	dir, err := b.scratch(0, b.data)
	if err != nil {
		return err
	}
	return throughBacklog(ctx, dir, !b.described.DumpBlocksWrites(), to, func(ctx context.Context, w io.Writer) error {
		buffered := bufio.NewWriterSize(w, backlogChunk) // each small write would wake boxd, a shim and restic
		if err := b.described.Dump(ctx, buffered, b.notef); err != nil {
			return err
		}
		return buffered.Flush()
	})
}
