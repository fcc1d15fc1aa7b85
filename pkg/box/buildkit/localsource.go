package buildkit

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/moby/buildkit/cache"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/source"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/image/room"
)

// spaceInterval is too short for a transfer to use up what package room leaves free.
const spaceInterval = 20 * time.Millisecond

// localSource is BuildKit's source for a client's files, but stops before the disk is full.
type localSource struct {
	source.Source
	dir string
}

func (s localSource) Resolve(ctx context.Context, id source.Identifier, sessions *session.Manager, vertex solver.Vertex) (source.SourceInstance, error) {
	files, err := s.Source.Resolve(ctx, id, sessions, vertex)
	return localFiles{files, s.dir}, err
}

type localFiles struct {
	source.SourceInstance
	dir string
}

// Snapshot polls the free space, because BuildKit has no hook for its writes.
func (f localFiles) Snapshot(ctx context.Context, job solver.JobContext) (cache.ImmutableRef, error) {
	transfer, cancel := context.WithCancel(ctx)
	var full error
	var watcher sync.WaitGroup
	watcher.Go(func() {
		defer cancel()
		for full == nil && transfer.Err() == nil {
			clock.Sleep(transfer, spaceInterval)
			full = room.Check(f.dir, 1)
		}
	})
	ref, err := f.SourceInstance.Snapshot(transfer, job)
	cancel()
	watcher.Wait()
	switch {
	case full == nil:
		return ref, err
	case err == nil:
		return nil, errors.Join(full, ref.Release(context.WithoutCancel(ctx)))
	}
	return nil, full
}
