package server

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
)

func TestLearnerNoticesALostLeader(t *testing.T) {
	g := readyGroup(t, nil, "a")
	b := g.addLearner("b", counting("", new(atomic.Int32)))
	g.ready("b")
	g.wait("b has a leader", func() bool { return b.Leader() != 0 })
	g.kill("a")
	g.wait("b has no leader", func() bool { return b.Leader() == 0 })
	a := g.start(g.members["a"].config)
	g.wait("b has its leader again", func() bool { return b.Leader() == a.ID() })
}

func TestRemovalLeavesAnOddNumberOfVoters(t *testing.T) {
	g := readyGroup(t, func(c *Config) {
		c.Policy, c.LooseMembership = cluster.Policy{Voters: 3, Away: time.Hour}, true
		c.Heartbeat, c.Election = 30*time.Millisecond, 300*time.Millisecond
	}, "a", "b", "c")
	leader := g.leader()
	for name, n := range g.members {
		if n != leader && len(g.members) == 3 {
			check(t, leader.RemoveMember(t.Context(), n.ID()))
			<-n.Done()
			_ = n.halt() // it reports its removal
			delete(g.members, name)
		}
	}
	g.voters(1)
	if learners := leader.Cluster().Learners(); len(learners) != 1 {
		t.Errorf("the learners are %v, want the demoted voter", learners)
	}
}

func TestEvenVotersWaitForALearner(t *testing.T) {
	config := Config{Election: time.Second, Policy: cluster.Policy{Voters: 5, Away: time.Minute}}
	for name, row := range map[string]struct {
		voters      int
		learnerAway time.Duration
		after       time.Duration
		demotes     bool
	}{
		"odd":                     {3, time.Hour, time.Hour, false},
		"during a hand-over":      {4, time.Hour, 5 * time.Second, false},
		"the learner is away":     {4, time.Hour, 11 * time.Second, true},
		"the learner catches up":  {2, 0, 11 * time.Second, false},
		"the learner never is up": {2, 0, 2 * time.Minute, true},
	} {
		members := []cluster.Member{{ID: 9, IsLearner: true}}
		for id := range row.voters {
			members = append(members, cluster.Member{ID: uint64(id + 1)})
		}
		c, health := cluster.New(members), map[uint64]cluster.Health{1: {Leads: true}, 9: {Away: row.learnerAway}}
		var even evenVoters
		start := time.Now()
		even.plan(c, config, health, start)
		steps := even.plan(c, config, health, start.Add(row.after))
		if demotes := len(steps) == 1 && steps[0].Verb == cluster.Demote && steps[0].Member.ID != 1; demotes != row.demotes {
			t.Errorf("%s: the steps are %v", name, steps)
		}
	}
}

func TestRenewAllAsksTheLeaderOnce(t *testing.T) {
	g := newGroup(t)
	g.initial["a"] = []string{g.address()}
	var requests atomic.Int32
	a := g.startBehind(g.config("a"), counting("/lease/renew-all", &requests))
	g.ready("a")
	b := g.addLearner("b", counting("", new(atomic.Int32)))
	g.ready("b")
	for _, id := range []int64{1, 3} {
		_, err := a.Do(t.Context(), &etcdserverpb.InternalRaftRequest{LeaseGrant: &etcdserverpb.LeaseGrantRequest{ID: id, TTL: 100 * id}})
		check(t, err)
	}
	ttls, err := b.RenewAll(t.Context(), []int64{3, 2, 1})
	if err != nil || !slices.Equal(ttls, []int64{300, 0, 100}) || requests.Load() != 1 {
		t.Errorf("%v after %d requests: %v", ttls, requests.Load(), err)
	}
}

func TestHungLogIsNotWritable(t *testing.T) {
	s := start(t, t.TempDir())
	<-s.Ready()
	check(t, s.Writable(t.Context()))
	s.turn.Lock() // as a request does for the time of its sync
	defer s.turn.Unlock()
	if _, err := s.Read(t.Context()); err != nil {
		t.Fatalf("the only voter does not read from memory: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if s.Writable(ctx) == nil {
		t.Error("the member calls itself writable")
	}
}
