package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// Sync waits until all that is applied now stands in the store's own file. It fails if that is
// damaged, or its disk is full.
func (s *Server) Sync(ctx context.Context) error {
	done := make(chan error, 1)
	if err := s.call(ctx, func() { s.syncers = append(s.syncers, syncer{s.index, done}) }); err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctxError(ctx)
	case <-s.ended:
		return rpctypes.ErrGRPCStopped
	}
}

// A syncer waits until the entry index is stored.
type syncer struct {
	index uint64
	done  chan error // of one
}

// Defragment gives the unused pages of the store's file back to the disk. Reads and writes
// go on.
func (s *Server) Defragment(ctx context.Context) error {
	if err := s.Sync(ctx); err != nil { // a compaction frees pages when it is flushed
		return err
	}
	free, _, err := s.config.disk(s.config.Dir)
	if err != nil {
		return err
	}
	if _, used := s.backend.Size(); free < uint64(used) {
		return fmt.Errorf("cannot defragment: the new file needs %s, and %s are free; after a compaction 'alarm disarm' is enough, since the store reuses its free pages", size.Human(uint64(used)), size.Human(free))
	}
	defer s.measures.Defragment.Since(time.Now())
	s.measures.Defragmenting.Add(1)
	defer s.measures.Defragmenting.Add(-1)
	return s.backend.Defragment()
}

// Snapshot returns the whole store as a file. The caller closes it.
func (s *Server) Snapshot(ctx context.Context) (*backend.Snapshot, error) {
	if err := s.Sync(ctx); err != nil {
		return nil, err
	}
	return s.backend.Snapshot()
}

// Hash returns a checksum of this member's whole file.
func (s *Server) Hash(ctx context.Context) (uint32, error) {
	if err := s.Sync(ctx); err != nil {
		return 0, err
	}
	defer s.measures.Hash.Since(time.Now())
	return s.backend.Hash()
}

// HashKV returns a checksum of the keys up to revision rev, 0 for the newest, and the
// revisions of the last compaction, -1 when there was none, and of the hash. Only sums of the same two can be
// compared between members.
func (s *Server) HashKV(ctx context.Context, rev int64) (hash uint32, compacted, at int64, err error) {
	if err := s.Sync(ctx); err != nil {
		return 0, 0, 0, err
	}
	defer s.measures.HashKV.Since(time.Now())
	hash, compacted, at, err = s.backend.HashKV(rev, s.View)
	switch {
	case errors.Is(err, mvcc.ErrCompacted):
		err = rpctypes.ErrGRPCCompacted
	case errors.Is(err, mvcc.ErrFutureRev):
		err = rpctypes.ErrGRPCFutureRev
	}
	return hash, compacted, at, err
}

// MoveLeader hands leadership to another member and waits until that one leads.
func (s *Server) MoveLeader(ctx context.Context, to uint64) error {
	if s.Leader() != s.ID() {
		return rpctypes.ErrGRPCNotLeader
	}
	if m := s.Cluster().Member(to); m == nil || m.IsLearner {
		return rpctypes.ErrGRPCBadLeaderTransferee
	}
	if err := s.call(ctx, func() { s.replica.Transfer(to) }); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*s.config.Election)
	defer cancel()
	return s.until(ctx, func() bool { return s.Leader() == to })
}
