package server

import (
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
)

func patientGroup(t *testing.T) *group {
	return readyGroup(t, func(c *Config) { c.Election = 3 * time.Second }, "a", "b", "c")
}

func newPuts(count int) (batch []*proposal) {
	for range count {
		put := &etcdserverpb.InternalRaftRequest{Put: &etcdserverpb.PutRequest{Key: []byte("key")}}
		batch = append(batch, &proposal{request: put, result: make(chan result, 1)})
	}
	return batch
}

// gatherUntil has a member wait for a round that is never committed, until end is called.
func (n *node) gatherUntil(t *testing.T) (end func()) {
	gathered := make(chan time.Time, 1)
	check(t, n.call(t.Context(), func() { n.gathered, n.roundEnd = gathered, math.MaxUint64 }))
	return func() { gathered <- time.Time{} }
}

// forward starts a write through each follower, and waits until the leader has them in its queue.
func (g *group) forward(leader *node) *errgroup.Group {
	var writes errgroup.Group
	for name, n := range g.members {
		if n != leader {
			writes.Go(func() error { return n.try(g.t, name, 1) })
		}
	}
	g.wait("the proposals wait", func() bool { return len(leader.forwarded) == len(g.members)-1 })
	return &writes
}

func (g *group) writeThroughAll() {
	for _, n := range g.members {
		g.write(n, "level")
	}
}

func TestOnlyALargeRoundIsWaitedFor(t *testing.T) {
	g := patientGroup(t)
	leader := g.leader()
	for _, size := range []int{minRound - 1, minRound} {
		g.writeThroughAll()
		batch := newPuts(size)
		check(t, leader.call(t.Context(), func() { // no acknowledgement comes meanwhile
			leader.proposeRound(batch, nil)
			leader.fatal = leader.work()
			leader.beginGathering()
			if leader.gathers() != (size == minRound) {
				t.Errorf("after a round of %d, gathering is %t", size, leader.gathers())
			}
			if leader.gathers() {
				leader.gathered = make(chan time.Time) // only the commit can end it
			}
		}))
		check(t, (<-batch[0].result).err)
	}
	check(t, g.follower().try(t, "after the commit", 1))
}

func TestGatheredProposalsShareOneSync(t *testing.T) {
	g := patientGroup(t)
	leader := g.leader()
	g.writeThroughAll()
	end := leader.gatherUntil(t)
	writes := g.forward(leader)
	own := newPuts(5)
	for _, p := range own {
		leader.proposals <- p
	}
	syncs := 0
	check(t, leader.call(t.Context(), func() { leader.log.Wrote = func(int, time.Duration) { syncs++ } }))
	if len(leader.proposals) != len(own) {
		t.Error("the leader's own proposals do not wait")
	}
	end()
	check(t, writes.Wait())
	for _, p := range own {
		check(t, (<-p.result).err)
	}
	check(t, leader.call(t.Context(), func() {
		if syncs != 1 {
			t.Errorf("the round took %d syncs", syncs)
		}
	}))
}

func TestGatheringEndsWithoutACommit(t *testing.T) {
	g := patientGroup(t)
	leader := g.leader()
	g.writeThroughAll()
	for name, n := range g.members {
		if n != leader {
			g.kill(name)
		}
	}
	var want uint64
	check(t, leader.call(t.Context(), func() {
		_, last := leader.replica.Indexes()
		want = last + minRound + 1
		leader.proposeRound(newPuts(minRound), nil)
		leader.proposals <- newPuts(1)[0]
	}))
	g.wait("the next round is in the log", func() (isThere bool) {
		check(t, leader.call(t.Context(), func() {
			_, last := leader.replica.Indexes()
			isThere = last >= want
		}))
		return isThere
	})
	g.kill(leader.config.Name)
}

func TestGatheredProposalsReachTheNextLeader(t *testing.T) {
	g := patientGroup(t)
	leader, next := g.leader(), g.follower()
	g.writeThroughAll()
	end := leader.gatherUntil(t)
	writes := g.forward(leader)
	check(t, leader.MoveLeader(t.Context(), next.ID()))
	end()
	check(t, writes.Wait())
	view, err := next.Read(t.Context())
	check(t, err)
	if v, _ := view.Get([]byte(next.config.Name), 0); v == nil || v.Count != 1 {
		t.Errorf("one write has led to %+v", v)
	}
}

// A leader drops all proposals while it hands over.
func TestDroppedRoundIsProposedAgain(t *testing.T) {
	g := patientGroup(t)
	leader, next := g.leader(), g.follower()
	g.writeThroughAll()
	end := leader.gatherUntil(t)
	writes := g.forward(leader)
	check(t, leader.call(t.Context(), func() {
		leader.replica.Transfer(next.ID())
		leader.proposeRound(nil, nil)
	}))
	end()
	check(t, writes.Wait())
}

func TestConcurrentWritesAreAppliedOnce(t *testing.T) {
	g := patientGroup(t)
	var clients sync.WaitGroup
	for name, n := range g.members {
		for i := range 20 {
			clients.Go(func() {
				key := fmt.Sprint(name, i)
				for range 10 {
					if err := n.try(t, key, 1); err != nil {
						t.Error(err)
					}
				}
				if v, _ := n.View().Get([]byte(key), 0); v == nil || v.Count != 10 {
					t.Errorf("%s is %+v after 10 writes", key, v)
				}
			})
		}
	}
	clients.Wait()
}
