//go:build !client

package snapshot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/backup"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// Replayed is a range whose log has been applied to its first snapshot.
type Replayed struct {
	Range
	// Hash is what `kvctl endpoint hashkv` gives for the range's last revision, until the next compaction.
	Hash uint32
	Err  error // why the replay failed, or does not lead to a later snapshot of the range
}

// Replay replays each range that it has the key for, and compares the hash of the result with that
// of every later snapshot. It needs space for two databases in the directory scratch.
func (b *Backups) Replay(ctx context.Context, scratch string) ([]Replayed, error) {
	all, err := backup.List(ctx, b.reader.Store)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(scratch, "kvd-replay-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	defer limitGarbage()()
	var results []Replayed
	for _, c := range chainsOf(all) {
		for _, span := range c.Spans() {
			hash, err := b.replaySpan(ctx, c, span, dir)
			if ctx.Err() != nil {
				return results, context.Cause(ctx)
			}
			if !backup.Locked(err) {
				results = append(results, Replayed{rangeOf(c, span), hash, err})
			}
		}
	}
	return results, nil
}

func (b *Backups) replaySpan(ctx context.Context, c *catalog.Chain, span catalog.Span, dir string) (hash uint32, err error) {
	file, err := b.fetch(ctx, span.From, filepath.Join(dir, "replayed"))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	defer mvcc.Catch(func(cause error) { err = cause })
	file.Cache(replayCache, replayCache)
	machine, err := apply.Load(file)
	if err != nil {
		return 0, err
	}
	r, at := replayer{file: file, machine: machine}, span.From
	advance := func(to catalog.Object) error {
		logs, _ := c.After(at.Last)
		plan := catalog.Plan{Snapshot: at, Logs: logs, Target: catalog.Target{Index: to.Last}}
		at = to
		if err := b.reader.Replay(ctx, plan, r.apply); err != nil {
			return err
		}
		return r.flush()
	}
	for _, snapshot := range c.Snapshots {
		outside := snapshot.Last < span.From.Last || snapshot.Last > span.To.Last
		if outside || snapshot == span.From {
			continue
		}
		if err := advance(snapshot); err != nil {
			return 0, err
		}
		if err := b.compare(ctx, file, snapshot, dir); err != nil {
			return 0, err
		}
	}
	if err := advance(span.To); err != nil {
		return 0, err
	}
	hash, _, _, err = file.HashKV(0, machine.Store.View)
	return hash, err
}

// fetch opens a copy of a snapshot, which checks its pages and its checksum.
func (b *Backups) fetch(ctx context.Context, snapshot catalog.Object, path string) (*backend.Backend, error) {
	if err := os.RemoveAll(path); err != nil {
		return nil, err
	}
	if err := create(path, func(db io.Writer) error { return b.reader.Snapshot(ctx, snapshot, db) }); err != nil {
		return nil, err
	}
	file, err := backend.Open(path)
	if err != nil {
		return nil, fmt.Errorf("cannot use %s: %w", snapshot.Name(), err)
	}
	return file, nil
}

func (b *Backups) compare(ctx context.Context, replayed *backend.Backend, snapshot catalog.Object, dir string) (err error) {
	taken, err := b.fetch(ctx, snapshot, filepath.Join(dir, "taken"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, taken.Close()) }()
	for _, bucket := range []backend.Bucket{backend.Keys, backend.Leases, backend.Users, backend.Roles} {
		got, err := hashOf(replayed, bucket)
		if err != nil {
			return err
		}
		want, err := hashOf(taken, bucket)
		if err != nil {
			return err
		}
		if got != want {
			return fmt.Errorf("the log does not lead to %s: the hash of the bucket %s is %.16s after the replay, and %.16s in the snapshot", snapshot.Name(), bucket, got, want)
		}
	}
	return nil
}

func hashOf(file *backend.Backend, bucket backend.Bucket) (string, error) {
	sum := sha256.New()
	err := file.Each(bucket, func(key, value []byte) error {
		sum.Write(fmt.Appendln(nil, len(key), len(value)))
		sum.Write(key)
		sum.Write(value)
		return nil
	})
	return fmt.Sprintf("%x", sum.Sum(nil)), err
}
