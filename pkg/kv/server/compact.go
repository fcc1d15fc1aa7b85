package server

import (
	"context"
	"errors"
	"math"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/mvcc"
)

// compactStep is how many changes the loop forgets at a time. A million would keep every
// write waiting for half a second.
const compactStep = 20_000

// rewriteCost estimates the bytes of the pages that a flush has in memory to delete versions. They
// may be all over the file, and each then has its page and a neighbour written anew.
func rewriteCost(versions, bytes int64) int64 { return versions*4096 + 2*bytes }

// rewriteLimit is the rewriteCost that one flush should stay within.
func (s *Server) rewriteLimit() int64 {
	if s.config.MemoryQuota <= 0 {
		return math.MaxInt64
	}
	return max(s.config.MemoryQuota/8, 2<<20)
}

// compact goes in steps, between which others have their turn, until the request itself has
// little left to do.
func (s *Server) compact(ctx context.Context, r *etcdserverpb.InternalRaftRequest) (proto.Message, error) {
	var flushes []int64
	if _, used := s.backend.Size(); used > s.rewriteLimit() {
		flushes = flushSteps(s.View(), r.Compaction.Revision, s.rewriteLimit()/2)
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
		if err == nil && slices.Contains(flushes, rev) {
			err = s.Sync(ctx)
		}
		if err != nil && !errors.Is(err, rpctypes.ErrGRPCCompacted) {
			return nil, err
		}
	}
	return s.submit(ctx, r)
}

// flushSteps returns revisions on the way to a compaction at rev, each about a rewriteCost of most
// after the one before.
func flushSteps(view *mvcc.View, rev, most int64) (steps []int64) {
	changes, err := view.Changes(view.Compacted + 1)
	if err != nil || rev > view.Rev {
		return nil
	}
	var cost int64
	for _, v := range changes {
		if v.Mod >= rev {
			break
		}
		if old := v.Prev(); old != nil {
			cost += rewriteCost(1, int64(old.Size()))
		}
		if cost >= most {
			steps, cost = append(steps, v.Mod), 0
		}
	}
	return steps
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
		cost := rewriteCost(int64(machine.Unflushed()-changes), bytes-machine.Store.Footprint())
		s.rewrites = min(s.rewrites+cost, used)
	}, nil
}
