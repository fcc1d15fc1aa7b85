//go:build !client

package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/backup"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/rewrite"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// Options say what the new member is and what changes on the way.
type Options struct {
	// Member describes it as its configuration will. Dir must be missing or empty.
	Member server.Config
	// SkipHash takes a snapshot file without its checksum, or with a wrong one.
	SkipHash bool
	// Bump raises the revision by so much, and forgets the history before: for clients that
	// have seen revisions which came after the snapshot, and must notice.
	Bump int64
	// AcceptDamage makes Restore a Salvage.
	AcceptDamage bool
	// Others are the databases of other members, in which a Salvage looks for lost values.
	Others []string
	// Inspect, if it is set, sees the restored keys before the directory is filled. An error ends the restore.
	Inspect func(Keys) error
}

// Restore makes a data directory from a snapshot file, of kvd or of etcd 3.
func Restore(path string, o Options) error {
	if o.AcceptDamage {
		_, err := Salvage(path, o)
		return err
	}
	return o.build(func(db io.Writer) error { return copyChecked(db, path, o.SkipHash) }, nil)
}

// Salvage is Restore with what can be read of a damaged file. That may be the database in the data
// directory of a member that does not run: see server.Salvage.
func Salvage(path string, o Options) (loss server.Salvaged, err error) {
	if !o.SkipHash {
		if err := copyChecked(io.Discard, path, false); err != nil {
			return loss, err
		}
	}
	err = o.stage(func(db string) (err error) {
		loss, err = server.SalvageWith(path, db, o.Others)
		return err
	}, nil)
	return loss, err
}

// build makes the member in a staging directory, and moves it into the data directory when it
// is whole. fetch writes the store's file; more, if not nil, adds to what it holds.
func (o Options) build(fetch func(db io.Writer) error, more func(*backend.Backend, *apply.Machine) error) error {
	return o.stage(func(db string) error { return create(db, fetch) }, more)
}

// stage is build with a function that makes the store's file at a path.
func (o Options) stage(makeFile func(db string) error, more func(*backend.Backend, *apply.Machine) error) (err error) {
	target, err := openDataDir(o.Member.Dir)
	if err != nil {
		return err
	}
	defer target.close()
	defer limitGarbage()()

	dir := target.staging
	db := filepath.Join(dir, "db")
	if err := makeFile(db); err != nil {
		return err
	}
	if whole, err := backend.Read(db); err != nil {
		return err
	} else if err := whole.Close(); err != nil {
		return err
	}
	if err := prepare(db, o.Bump, o.inspectAfter(more)); err != nil {
		return err
	}
	runtime.GC() // Begin loads the keys again
	o.Member.Dir = dir
	if err := server.Begin(o.Member); err != nil {
		return err
	}
	return target.fill()
}

// prepare leaves a file that a new cluster can begin with.
func prepare(db string, bump int64, more func(*backend.Backend, *apply.Machine) error) (err error) {
	b, err := backend.OpenCached(db, replayCache, replayCache)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	defer mvcc.Catch(func(cause error) { err = cause })
	machine, err := apply.Load(b)
	if err != nil {
		return err
	}
	if more != nil {
		if err := more(b, machine); err != nil {
			return err
		}
	}
	if bump > 0 {
		if err := shedHistory(b, machine); err != nil {
			return err
		}
	}
	batch := machine.TakeBatch()
	if err := machine.Bump(b, batch, bump); err != nil {
		return err
	}
	for _, bucket := range []backend.Bucket{backend.Members, backend.Removed, backend.Cluster, backend.Alarms, backend.Labels} {
		err := b.Each(bucket, func(key, _ []byte) error {
			batch.Delete(bucket, append([]byte(nil), key...))
			return nil
		})
		if err != nil {
			return err
		}
	}
	return b.Commit(batch, 0, 0) // entry 0: the log begins anew
}

// shedHistory does most of the compaction of a bump, in parts whose pages fit in memory.
func shedHistory(b *backend.Backend, machine *apply.Machine) error {
	view := machine.Store.View()
	for _, rev := range rewrite.Steps(view, view.Rev, flushBytes) {
		gone, err := machine.Store.Compact(rev)
		if err != nil {
			return err
		}
		batch := machine.TakeBatch()
		for _, v := range gone {
			batch.DeleteVersion(v)
		}
		if err := b.Commit(batch, 0, 0); err != nil {
			return err
		}
	}
	return nil
}

// Restore makes a data directory with the state at a point. It fails rather than restore an
// earlier state. o.Bump is added as often as it takes to get well beyond every revision in the
// backups, among them those of a store that was restored before. If a snapshot is bad, it takes the
// one before, as long as the log leads from there to the same point.
func (b *Backups) Restore(ctx context.Context, to Point, o Options) (Restored, error) {
	plan, err := b.reader.Plan(ctx, catalog.Point(to))
	if err != nil {
		return Restored{}, fmt.Errorf("cannot restore: %w", err)
	}
	var failures error
	for {
		restored, isBad, err := b.restorePlan(ctx, plan, o)
		if err == nil {
			return restored, nil
		}
		failures = errors.Join(failures, err)
		if !isBad || ctx.Err() != nil {
			return restored, failures
		}
		var ok bool
		if plan, ok = plan.Earlier(); !ok {
			return restored, failures
		}
		if b.badSnapshot != nil {
			(*b.badSnapshot)(err)
		}
	}
}

// restorePlan also reports whether the plan's snapshot is why it failed.
func (b *Backups) restorePlan(ctx context.Context, plan catalog.Plan, o Options) (_ Restored, isBad bool, err error) {
	if o.Bump > 0 {
		o.Bump *= (plan.Highest-plan.Snapshot.Revision+o.Bump/2)/o.Bump + 1
	}
	reached := Moment{plan.Snapshot.Revision, plan.Snapshot.Time}
	fetch := func(db io.Writer) error {
		err := b.reader.Snapshot(ctx, plan.Snapshot, db)
		isBad = err != nil && !errors.Is(err, syscall.ENOSPC) && !backup.Locked(err)
		return err
	}
	err = o.build(fetch, func(file *backend.Backend, machine *apply.Machine) error {
		r := replayer{file: file, machine: machine}
		err := b.reader.Replay(ctx, plan, func(e tail.Entry) error {
			reached = Moment{e.Revision, e.Time}
			return r.apply(e)
		})
		if err != nil {
			return err
		}
		return r.flush()
	})
	if errors.Is(err, backend.ErrDamaged) {
		isBad, err = true, fmt.Errorf("cannot use %s: %w", plan.Snapshot.Name(), err)
	}
	return Restored{reached, reached.Revision + o.Bump}, isBad, err
}
