//go:build !client

package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/kv/apply"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/rewrite"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
	"github.com/corebox-os/corebox/pkg/kv/mvcc"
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
	// AcceptDamage takes a store whose records do not match their checksum, as a last resort.
	AcceptDamage bool
	// Inspect, if it is set, sees the restored keys before the directory is filled. An error ends the restore.
	Inspect func(Keys) error
}

// Restore makes a data directory from a snapshot file, of kvd or of etcd 3.
func Restore(path string, o Options) error {
	return o.build(func(db io.Writer) error { return copyChecked(db, path, o.SkipHash) }, nil)
}

// build makes the member in a staging directory, and moves it into the data directory when it
// is whole. fetch writes the store's file; more, if not nil, adds to what it holds.
func (o Options) build(fetch func(db io.Writer) error, more func(*backend.Backend, *apply.Machine) error) (err error) {
	target, err := openDataDir(o.Member.Dir)
	if err != nil {
		return err
	}
	defer target.close()
	defer limitGarbage()()

	dir := target.staging
	db := filepath.Join(dir, "db")
	if err := create(db, fetch); err != nil {
		return err
	}
	if whole, err := backend.Read(db); err != nil {
		return err
	} else if err := whole.Close(); err != nil {
		return err
	}
	if o.AcceptDamage {
		if err := backend.AcceptDamage(db); err != nil {
			return err
		}
	}
	if err := prepare(db, o.Bump, o.inspectAfter(more)); err != nil {
		return err
	}
	o.Member.Dir = dir
	if err := server.Begin(o.Member); err != nil {
		return err
	}
	return target.fill()
}

// prepare leaves a file that a new cluster can begin with.
func prepare(db string, bump int64, more func(*backend.Backend, *apply.Machine) error) (err error) {
	b, err := backend.Open(db)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	defer mvcc.Catch(func(cause error) { err = cause })
	b.Cache(replayCache, replayCache)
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
	for _, bucket := range []backend.Bucket{backend.Members, backend.Removed, backend.Cluster, backend.Alarms} {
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
// backups, among them those of a store that was restored before.
func (b *Backups) Restore(ctx context.Context, to Point, o Options) (Restored, error) {
	plan, err := b.reader.Plan(ctx, catalog.Point(to))
	if err != nil {
		return Restored{}, fmt.Errorf("cannot restore: %w", err)
	}
	if o.Bump > 0 {
		o.Bump *= (plan.Highest-plan.Snapshot.Revision+o.Bump/2)/o.Bump + 1
	}
	reached := Moment{plan.Snapshot.Revision, plan.Snapshot.Time}
	fetch := func(db io.Writer) error { return b.reader.Snapshot(ctx, plan.Snapshot, db) }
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
	return Restored{reached, reached.Revision + o.Bump}, err
}
