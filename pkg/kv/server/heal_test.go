package server

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// TestWiped has a voter lose its data directory. It comes back under its name and address,
// with another id, gets the data as a learner, and votes again.
func TestWiped(t *testing.T) {
	g := newGroup(t, "a", "b", "c")
	for _, n := range g.members {
		<-n.Ready()
	}
	put(t, g.members["a"].Server, "key", "value")
	lost := g.members["b"]
	if err := lost.halt(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(lost.config.Dir); err != nil {
		t.Fatal(err)
	}
	b := g.start(lost.config)
	if b.ID() == lost.ID() {
		t.Fatal("it is the old voter without its log")
	}
	g.wait("the member votes again", func() bool {
		m := b.Cluster().Member(b.ID())
		return m != nil && !m.IsLearner && m.Name == "b"
	})
	if v, _ := b.View().Get([]byte("key"), 0); v == nil || len(b.Members()) != 3 {
		t.Errorf("it has %v, and %d members", v, len(b.Members()))
	}
}

// TestWipedStore has lost the log, and not the store.
func TestWipedStore(t *testing.T) {
	g := newGroup(t, "a")
	a := g.members["a"]
	a.halt()
	os.RemoveAll(filepath.Join(a.config.Dir, "log"))
	if _, err := Start(a.config); err == nil || !strings.Contains(err.Error(), "has a database but no WAL") {
		t.Error(err)
	}
}

// TestReplica has five members of which three vote. When one is gone for long, another one
// takes its place.
func TestReplica(t *testing.T) {
	g := newGroup(t, "a")
	policy := cluster.Policy{Voters: 3, Away: time.Second}
	g.members["a"].halt()
	first := g.members["a"].config
	first.Policy = policy
	g.start(first)
	for _, name := range []string{"b", "c", "d"} {
		g.initial[name] = []string{g.address()}
		if _, err := g.members["a"].AddMember(t.Context(), &etcdserverpb.MemberAddRequest{PeerURLs: g.initial[name], IsLearner: true}); err != nil {
			t.Fatal(err)
		}
		config := g.config(name)
		config.Existing, config.Policy = true, policy
		g.start(config)
	}
	a := g.members["a"]
	g.wait("three members vote", func() bool { return len(a.Cluster().Voters()) == 3 })
	for _, n := range g.members {
		<-n.Ready()
	}
	var gone *node
	for _, n := range g.members {
		if m := a.Cluster().Member(n.ID()); n != a && !m.IsLearner {
			gone = n
		}
	}
	learner := a.Cluster().Learners()[0]
	gone.halt()
	g.wait("the learner votes in place of who is gone", func() bool {
		c := a.Cluster()
		return len(c.Voters()) == 3 && !c.Member(learner).IsLearner && c.Member(gone.ID()).IsLearner
	})
}

// TestRemove has a member removed. It ends by itself and keeps its data; while it is gone,
// it hears why it cannot come back.
func TestRemove(t *testing.T) {
	g := newGroup(t, "a", "b", "c")
	for _, n := range g.members {
		<-n.Ready()
	}
	leader := g.leader()
	for _, n := range g.members {
		if n == leader {
			continue
		}
		g.wait("all are connected", func() bool { return n.steady(leader.ID()) && leader.steady(n.ID()) })
	}
	var removed []*node
	for _, n := range g.members {
		if n != leader {
			removed = append(removed, n)
		}
	}
	if err := leader.RemoveMember(t.Context(), removed[0].ID()); err != nil {
		t.Fatal(err)
	}
	if err := leader.RemoveMember(t.Context(), removed[0].ID()); !errors.Is(err, rpctypes.ErrGRPCMemberNotFound) {
		t.Errorf("removed twice: %v", err)
	}
	<-removed[0].Done()
	if err := removed[0].halt(); !errors.Is(err, errRemoved) {
		t.Errorf("the removed member ended with %v", err)
	}
	again, err := Start(removed[0].config)
	if err != nil {
		t.Fatal(err)
	}
	<-again.Done()
	if err := again.Stop(); !errors.Is(err, errRemoved) {
		t.Errorf("the removed member ended with %v", err)
	}
	// Two are left: each of them is needed.
	if err := removed[1].halt(); err != nil {
		t.Fatal(err)
	}
	g.wait("the leader notices", func() bool { return !leader.alive(removed[1].ID()) })
	if _, err := leader.AddMember(t.Context(), &etcdserverpb.MemberAddRequest{PeerURLs: []string{"http://127.0.0.1:1"}}); !errors.Is(err, rpctypes.ErrGRPCUnhealthy) {
		t.Errorf("a voter can be added to a cluster that is not well: %v", err)
	}
}

func TestQuota(t *testing.T) {
	g := newGroup(t, "a")
	g.members["a"].halt()
	config := g.members["a"].config
	config.Quota = 100_000
	s := g.start(config).Server
	var err error
	g.wait("the store is full", func() bool {
		_, err = s.Do(t.Context(), &etcdserverpb.InternalRaftRequest{Put: &etcdserverpb.PutRequest{Key: []byte("a"), Value: make([]byte, 10_000)}})
		return err != nil
	})
	if !errors.Is(err, rpctypes.ErrGRPCNoSpace) || len(s.Alarms()) != 1 {
		t.Errorf("%v, %v", err, s.Alarms())
	}
}

// TestDisk fills the disk, and makes room.
func TestDisk(t *testing.T) {
	g := newGroup(t, "a")
	g.members["a"].halt()
	config := g.members["a"].config
	var free atomic.Uint64
	config.disk = func(string) (uint64, uint64, error) { return free.Load(), 1 << 40, nil }
	s := g.start(config).Server
	g.wait("the store takes no writes", func() bool { return len(s.Alarms()) == 1 })
	if err := s.Defragment(t.Context()); err == nil {
		t.Error("a second file was made without any room for it")
	}
	free.Store(1 << 39)
	g.wait("the store takes writes", func() bool { return len(s.Alarms()) == 0 })
}

// TestCorrupt changes a value on one member's disk.
func TestCorrupt(t *testing.T) {
	g := newGroup(t, "a", "b", "c")
	put(t, g.members["a"].Server, "key", "value")
	for _, n := range g.members {
		g.caughtUp(n)
	}
	leader := g.leader()
	if err := leader.compareHashes(t.Context()); err != nil || len(leader.Alarms()) > 0 {
		t.Fatal(err, leader.Alarms())
	}
	for _, bad := range g.members {
		if bad == leader {
			continue
		}
		corrupt(t, bad.Server)
		if err := leader.compareHashes(t.Context()); err != nil {
			t.Fatal(err)
		}
		if alarms := leader.Alarms(); len(alarms) != 1 || alarms[0].MemberID != bad.ID() || alarms[0].Alarm != etcdserverpb.AlarmType_CORRUPT {
			t.Errorf("the alarms are %v", alarms)
		}
		// It is outvoted only if both peers respond within an election timeout.
		g.wait("the bad member may not start", func() bool { return errors.Is(bad.checkStart(t.Context()), errInconsistent) })
		return
	}
}

func corrupt(t *testing.T, s *Server) {
	if err := s.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	batch := &backend.Batch{}
	batch.PutVersion(mvcc.NewVersion([]byte("key"), []byte("other"), 2, 2, 0, 1, 0))
	index, term := s.backend.Index()
	if err := s.backend.Commit(batch, index, term); err != nil {
		t.Fatal(err)
	}
}
