package server

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

func deleteAndCompact(t *testing.T, n *node) {
	_, err := n.Do(t.Context(), &etcdserverpb.InternalRaftRequest{DeleteRange: &etcdserverpb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}})
	check(t, err)
	_, err = n.Do(t.Context(), &etcdserverpb.InternalRaftRequest{Compaction: &etcdserverpb.CompactionRequest{Revision: n.View().Rev}})
	check(t, err)
}

func TestQuotaAlarmEndsByItself(t *testing.T) {
	for name, quota := range map[string]func(*Config){
		"database": func(c *Config) { c.Quota = 3 << 20 },
		"memory":   func(c *Config) { c.MemoryQuota = 3 << 20 },
	} {
		t.Run(name, func(t *testing.T) {
			g := readyGroup(t, quota, "a")
			a := g.members["a"]
			g.wait("puts fail", func() bool { return a.try(t, strings.Repeat("k", 1<<20), 0) != nil })
			g.wait("the cause is on the disk", func() bool { return present(a.file("quota-full")) })
			check(t, a.halt())
			a = g.start(a.config)
			g.ready("a")
			check(t, a.endQuotaAlarm(t.Context()))
			if len(a.Alarms()) != 1 {
				t.Fatal("the alarm ended although the store is over its quota")
			}
			deleteAndCompact(t, a)
			g.write(a, "again")
			g.wait("the cause is forgotten", func() bool { return !present(a.file("quota-full")) })
			_, err := a.Do(t.Context(), noSpace(a.ID(), etcdserverpb.AlarmRequest_ACTIVATE))
			check(t, err)
			check(t, a.endQuotaAlarm(t.Context()))
			if len(a.Alarms()) != 1 {
				t.Error("an operator's alarm ended by itself")
			}
		})
	}
}

func TestMembersDefragmentOneAtATime(t *testing.T) {
	g := readyGroup(t, func(c *Config) { c.DefragmentAbove, c.Election = 2<<20, 2*time.Second }, "a", "b", "c")
	leader := g.leader()
	fill(t, leader, 6)
	for _, n := range g.members { // one that lags would commit the values together with their deletion, and never grow
		g.caughtUp(n)
		check(t, n.Sync(t.Context()))
	}
	deleteAndCompact(t, leader)
	large := func() (count int) {
		for _, n := range g.members {
			if size, _ := n.backend.Size(); size > 2<<20 {
				count++
			}
		}
		return count
	}
	var follower *node
	for _, n := range g.members {
		g.wait("the file is fragmented", func() bool {
			state, _ := n.answerDefragment(t.Context(), false)
			return state.Wanted
		})
		if n != leader {
			follower = n
		}
	}
	errand := leader.defragmentInTurn()
	follower.defragmenting.Store(true)
	check(t, errand(t.Context()))
	for _, n := range g.members {
		if n != follower && n.defragmenting.Load() || large() != 3 {
			t.Fatal("a member started while another one was busy")
		}
	}
	follower.defragmenting.Store(false)
	g.wait("all files are small", func() bool { return errand(t.Context()) == nil && large() == 0 })
}

func TestSmallWasteIsWorthItOnAFullDisk(t *testing.T) {
	free := disks{}
	g := readyGroup(t, func(c *Config) { free.attach(c); c.DefragmentAbove = 1 << 30 }, "a")
	a := g.members["a"]
	for _, size := range []int{1 << 20, 1 << 20, 1} {
		require.NoError(t, errors.Join(a.try(t, "key", size), a.Sync(t.Context())))
	}
	_, err := a.Do(t.Context(), &etcdserverpb.InternalRaftRequest{Compaction: &etcdserverpb.CompactionRequest{Revision: a.View().Rev}})
	require.NoError(t, errors.Join(err, a.Sync(t.Context())))
	isWanted := func() bool {
		state, err := a.answerDefragment(t.Context(), false)
		require.NoError(t, err)
		size, _ := a.backend.Size()
		return state.Wanted || size < 1<<20 // the leader may have been faster
	}
	require.False(t, isWanted())
	free["a"].Store(10 << 20)
	g.wait("the file is to be defragmented", isWanted)
}
