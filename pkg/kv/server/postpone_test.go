package server

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sync/errgroup"
)

func smallGroup(t *testing.T) *group {
	return readyGroup(t, func(c *Config) { c.MemoryQuota, c.Election = 16<<20, 3*time.Second }, "a", "b", "c")
}

// stallFlusher is a slow disk, until end is called.
func (n *node) stallFlusher(g *group) (end func()) {
	g.wait("the flusher is idle", func() (isStalled bool) {
		check(g.t, n.call(g.t.Context(), func() { isStalled, n.flushing = !n.flushing, true }))
		return isStalled
	})
	end = sync.OnceFunc(func() { check(g.t, n.call(context.Background(), func() { n.flushing = false })) })
	g.t.Cleanup(end) // or a test that fails could not stop the member
	return end
}

func TestFollowerWithASlowDiskHoldsLittle(t *testing.T) {
	g := smallGroup(t)
	leader, slow := g.leader(), g.follower()
	term := leader.raftTerm.Load()
	end := slow.stallFlusher(g)
	for range 24 {
		check(t, leader.try(t, "key", 512<<10))
	}
	g.write(leader, "last")
	var backlog int64
	// It need not hold them all: a pause of the leader makes it drop what waits.
	g.wait("the follower postpones appends, or has applied all", func() (settled bool) {
		check(t, slow.call(t.Context(), func() { backlog, settled = slow.backlog, len(slow.postponed) > 0 || slow.has("last") }))
		return settled
	})
	if backlog > 3*slow.backlogLimit() {
		t.Errorf("%d bytes wait for its flusher", backlog)
	}
	end()
	g.wait("it has caught up", func() bool { return slow.has("last") })
	if len(leader.Alarms()) > 0 || leader.raftTerm.Load() != term {
		t.Errorf("the alarms are %v in term %d", leader.Alarms(), leader.raftTerm.Load())
	}
}

func TestForwardedWritesWaitForTheLeadersFlusher(t *testing.T) {
	g := smallGroup(t)
	leader := g.leader()
	g.writeThroughAll()
	end := leader.stallFlusher(g)
	check(t, leader.try(t, "key", 1<<20))
	writes := g.forward(leader)
	check(t, leader.call(t.Context(), func() { leader.proposeRound(nil, nil) }))
	if len(leader.forwarded) != 2 {
		t.Error("the leader takes more")
	}
	end()
	check(t, writes.Wait())
}

func TestForwardedWritesBeyondTheLimitGoBack(t *testing.T) {
	const writers, size = 8, 512 << 10
	g := smallGroup(t)
	leader, follower := g.leader(), g.follower()
	g.writeThroughAll()
	end := leader.stallFlusher(g)
	check(t, leader.try(t, "key", 1<<20))
	var writes errgroup.Group
	for i := range writers {
		writes.Go(func() error { return follower.try(t, "forwarded", size) })
		g.wait("the follower has taken the write", func() (has bool) {
			check(t, follower.call(t.Context(), func() { has = len(follower.waiting)+len(follower.held) > i }))
			return has
		})
	}
	g.wait("writes have come back", func() (have bool) {
		check(t, follower.call(t.Context(), func() { have = len(follower.held) > 0 }))
		return have
	})
	if queued := len(leader.forwarded); queued > 2 {
		t.Errorf("%d messages wait at the leader", queued)
	}
	end()
	check(t, writes.Wait())
	if v, _ := follower.View().Get([]byte("forwarded"), 0); v == nil || v.Count != writers {
		t.Errorf("%d writes have led to %+v", writers, v)
	}
}

func TestWhichPostponedAppendsAreDropped(t *testing.T) {
	s := &Server{config: Config{MemoryQuota: 16 << 20}}
	s.backlog = 2 * s.backlogLimit()
	receive := func(kind raftpb.MessageType, term, index uint64) {
		s.postpone(&raftpb.Message{Type: &kind, Term: &term, Index: &index})
	}
	expect := func(after string, want int) {
		t.Helper()
		s.expirePostponed()
		if len(s.postponed) != want || s.postponedBytes != int64(want)*messageCost {
			t.Errorf("after %s, %d appends of %d bytes wait", after, len(s.postponed), s.postponedBytes)
		}
	}
	for _, index := range []uint64{10, 20, 20, 20} {
		receive(raftpb.MsgApp, 2, index)
	}
	expect("repeated probes", 2)
	s.ticks += maxSilence
	receive(raftpb.MsgHeartbeat, 2, 0)
	s.ticks += maxSilence
	expect("a heartbeat", 2)
	receive(raftpb.MsgApp, 3, 30)
	expect("a new leader's append", 1)
	s.ticks += maxSilence + 1
	expect("silence", 0)
}

// overwrite leaves 1,000 old versions of 4 KiB, in 20 revisions.
func overwrite(t *testing.T, n *node) {
	for range 21 {
		txn := &etcdserverpb.TxnRequest{}
		for i := range 50 {
			put := &etcdserverpb.PutRequest{Key: fmt.Append(nil, i), Value: make([]byte, 4<<10)}
			txn.Success = append(txn.Success, &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}})
		}
		_, err := n.Do(t.Context(), &etcdserverpb.InternalRaftRequest{Txn: txn})
		check(t, err)
	}
	check(t, n.Sync(t.Context()))
}

func compaction(rev int64) *etcdserverpb.InternalRaftRequest {
	return &etcdserverpb.InternalRaftRequest{Compaction: &etcdserverpb.CompactionRequest{Revision: rev}}
}

func TestCompactionIsFlushedInParts(t *testing.T) {
	a := readyGroup(t, func(c *Config) { c.MemoryQuota = 16 << 20 }, "a").members["a"]
	overwrite(t, a)
	rev, before := a.View().Rev, a.Applied()
	_, err := a.Do(t.Context(), compaction(rev))
	check(t, err)
	stored, _ := a.backend.Index()
	if steps := a.Applied() - before; steps < 10 || stored+1 < a.Applied() || a.View().Compacted != rev {
		t.Errorf("compacted at %d of %d in %d steps, of which %d are stored", a.View().Compacted, rev, steps, stored-before)
	}
}

func TestCompactionThroughALaggingMemberHasParts(t *testing.T) {
	g := smallGroup(t)
	leader, slow := g.leader(), g.follower()
	g.writeThroughAll()
	end := slow.stallFlusher(g)
	overwrite(t, leader)
	before := leader.Applied()
	done := make(chan error, 1)
	go func() {
		_, err := slow.Do(t.Context(), compaction(leader.View().Rev))
		done <- err
	}()
	g.wait("the request waits for the member to catch up", func() (waits bool) {
		check(t, slow.call(t.Context(), func() { waits = len(slow.confirmed)+len(slow.waiting) > 0 }))
		return waits
	})
	end()
	check(t, <-done)
	if steps := slow.Applied() - before; steps < 10 {
		t.Errorf("it took %d steps", steps)
	}
}

func TestCompactionOfWhatTheFileStillLacksHasParts(t *testing.T) {
	g := readyGroup(t, func(c *Config) { c.MemoryQuota = 16 << 20 }, "a")
	a := g.members["a"]
	end := a.stallFlusher(g)
	txn := &etcdserverpb.TxnRequest{}
	for i := range 120 {
		put := &etcdserverpb.PutRequest{Key: fmt.Append(nil, i)}
		txn.Success = append(txn.Success, &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}})
	}
	for range 120 {
		_, err := a.Do(t.Context(), &etcdserverpb.InternalRaftRequest{Txn: txn})
		check(t, err)
	}
	if _, used := a.backend.Size(); used > a.rewriteLimit() {
		t.Fatalf("the file does not lag: it has %d bytes", used)
	}
	before := a.Applied()
	done := make(chan error, 1)
	go func() {
		_, err := a.Do(t.Context(), compaction(a.View().Rev))
		done <- err
	}()
	g.wait("the compaction begins", func() bool { return a.View().Compacted > 0 })
	end()
	check(t, <-done)
	if steps := a.Applied() - before; steps < 10 {
		t.Errorf("it took %d steps", steps)
	}
}

func TestStepsThatComeAtOnceAreFlushedInParts(t *testing.T) {
	g := readyGroup(t, func(c *Config) { c.MemoryQuota = 16 << 20 }, "a")
	a := g.members["a"]
	overwrite(t, a)
	last := a.View().Rev
	var steps []*proposal
	for rev := int64(2); rev <= last; rev++ {
		steps = append(steps, &proposal{request: compaction(rev), result: make(chan result, 1)})
	}
	end := a.stallFlusher(g)
	check(t, a.call(t.Context(), func() { a.proposeRound(steps, nil) }))
	check(t, (<-steps[len(steps)-1].result).err)
	file, err := a.backend.Load()
	check(t, err)
	stored, _ := a.backend.Index()
	if behind := last - file.View().Compacted; behind > 5 || behind != int64(a.Applied()-stored) {
		t.Errorf("the file lacks %d steps and %d entries", behind, a.Applied()-stored)
	}
	end()
}
