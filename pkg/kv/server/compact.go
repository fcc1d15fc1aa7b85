package server

import (
	"context"
	"errors"
	"math"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/rewrite"
)

// compactStep is how many changes the loop forgets at a time. A million would keep every
// write waiting for half a second.
const compactStep = 20_000

// maxRewrite caps the rewriteLimit by which a member plans steps, since others may have less memory.
const maxRewrite = 128 << 20

// rewriteLimit is the rewrite.Cost that one flush should stay within.
func (s *Server) rewriteLimit() int64 {
	if s.config.MemoryQuota <= 0 {
		return math.MaxInt64
	}
	return max(s.config.MemoryQuota/8, 2<<20)
}

// compact goes in steps, between which others have their turn, until the request itself has
// little left to do.
func (s *Server) compact(ctx context.Context, r *etcdserverpb.InternalRaftRequest) (proto.Message, error) {
	if r.Compaction.Revision > s.View().Rev { // a member that is behind would see no steps
		if _, err := s.Read(ctx); err != nil {
			return nil, err
		}
	}
	s.compacting.Lock() // or a client's retry would add its steps to those under way
	defer s.compacting.Unlock()
	var flushes []int64
	limit := min(s.rewriteLimit(), maxRewrite)
	var applied int64 // a member whose disk lags has a smaller file than the others
	if err := s.call(ctx, func() { applied = s.machine().Store.Footprint() }); err != nil {
		return nil, err
	}
	if _, used := s.backend.Size(); max(used, applied) > limit {
		flushes = rewrite.Steps(s.View(), r.Compaction.Revision, limit/2)
	}
	if len(flushes) > 0 { // it may take longer than the client waits
		ctx = context.WithoutCancel(ctx)
	}
	steps := slices.Concat(s.View().Steps(r.Compaction.Revision, compactStep), flushes)
	slices.Sort(steps)
	for _, rev := range slices.Compact(steps) {
		step := proto.Clone(r).(*etcdserverpb.InternalRaftRequest)
		step.Compaction.Revision = rev
		_, err := s.do(ctx, step)
		if err != nil && !errors.Is(err, rpctypes.ErrGRPCCompacted) {
			return nil, err
		}
		if !slices.Contains(flushes, rev) {
			continue
		}
		if err := s.Sync(ctx); err != nil {
			return nil, err
		}
	}
	return s.submit(ctx, r)
}

// beforeCompaction is called in the apply loop. It returns what to call after the entry.
func (s *Server) beforeCompaction() (after func(), err error) {
	machine := s.machine()
	machine.Store.Publish() // watchers learn of the changes before it BEFORE those are gone
	s.watches.Publish()
	machine.Store.Hold()
	if s.rewrites > s.rewriteLimit() { // as when a member that catches up gets all steps at once
		if err := s.flushNow(); err != nil {
			return nil, err
		}
	}
	changes, bytes := machine.Unflushed(), machine.Store.Footprint()
	return func() {
		_, used := s.backend.Size()
		cost := rewrite.Cost(int64(machine.Unflushed()-changes), bytes-machine.Store.Footprint())
		s.rewrites = min(s.rewrites+cost, used)
	}, nil
}
