package save

import (
	"bufio"
	"context"
	"errors"
	"io"
	"path"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/pipes"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/policy"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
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

func (b *backup) isDumpDue(request transfer.Backup) bool {
	if request.SkipsDumps {
		return policy.DistrustsFiles(b.repo.Owner.Own(b.earlier))
	}
	schedule, err := cron.Parse(b.repo.Settings.When())
	if request.By != transfer.BySchedule || err != nil {
		return true
	}
	now := time.Now()
	if b.isHourly {
		return policy.IsDumpDue(b.repo.Owner.Own(b.earlier), now, now.Add(time.Hour))
	}
	return policy.IsDumpDue(b.repo.Owner.Own(b.earlier), now, schedule.Next(now))
}

// saveDump repeats a dump that a change of the schema has made fail.
func (b *backup) saveDump(ctx context.Context) takenDump {
	began := time.Now()
	for attempts := 1; ; attempts++ {
		dump := b.tryDump(ctx)
		if !errors.Is(dump.failure, database.ErrSchemaChanged) || !policy.MayRepeatDump(attempts, time.Since(began)) {
			return dump
		}
		b.op.Notef("dumping %s again, because %v", b.repo.Service.Name, database.ErrSchemaChanged)
	}
}

// tryDump puts the dump into a snapshot of its own.
func (b *backup) tryDump(ctx context.Context) takenDump {
	dump, isComplete := takenDump{id: operation.NewID()}, false
	tags := []string{transfer.DumpOfTag + b.repo.Service.Name, transfer.ClusterTag + b.repo.Owner.Cluster, transfer.DumpTag + dump.id}
	one := repository.Run{Args: []string{"backup", "--stdin", "--stdin-filename", path.Base(transfer.DumpPath), "--host", b.op.Local.Group, "--tag", strings.Join(tags, ",")}}
	one.Stdin = func(ctx context.Context, to io.Writer) error {
		out := &pipes.CountingWriter{Writer: to}
		err := b.dumpTo(ctx, out)
		dump.bytes, isComplete = out.Bytes, err == nil
		return err
	}
	summary, err := b.save(ctx, one)
	dump.added = summary.Stored()
	if err == nil && !isComplete {
		err = errors.New("restic has ended before the dump did")
	}
	if errors.Is(err, diskspace.ErrNoSpace) && b.repo.Settings.IsInDirectory() {
		err = errors.Join(err, b.repo.Do(ctx, "prune", "--max-repack-size", "0")) // what it has written so far
	}
	if err != nil {
		return takenDump{failure: err}
	}
	dump.tables = b.db.described.Recount(ctx)
	return dump
}

// dumpTo lets the server write at its own pace, so that its locks do not wait for the network.
func (b *backup) dumpTo(ctx context.Context, to io.Writer) error {
	dir, err := b.op.Scratch(0, b.capture.data)
	if err != nil {
		return err
	}
	return pipes.ThroughBacklog(ctx, dir, !b.db.described.DumpBlocksWrites(), to, func(ctx context.Context, w io.Writer) error {
		buffered := bufio.NewWriterSize(w, pipes.BacklogChunk) // each small write would wake boxd, a shim and restic
		if err := b.db.described.Dump(ctx, buffered, b.op.Notef); err != nil {
			return err
		}
		return buffered.Flush()
	})
}
