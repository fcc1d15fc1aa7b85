package server

import (
	"errors"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// TestConnectedMemberThatDoesNotRespond is no part of the quorum that a membership change must leave.
func TestConnectedMemberThatDoesNotRespond(t *testing.T) {
	g := newGroup(t, "a", "b", "c")
	for _, n := range g.members {
		<-n.Ready()
	}
	a, b, mute := g.members["a"], g.members["b"], g.members["c"]
	g.wait("all are connected", func() bool { return a.steady(b.ID()) && a.steady(mute.ID()) })
	check(t, mute.peers.Close()) // the streams of Raft stay open

	if err := a.RemoveMember(t.Context(), b.ID()); !errors.Is(err, rpctypes.ErrGRPCUnhealthy) {
		t.Errorf("the removal of the member that responds: %v", err)
	}
	_, err := a.AddMember(t.Context(), &etcdserverpb.MemberAddRequest{PeerURLs: []string{"http://127.0.0.1:1"}})
	if !errors.Is(err, rpctypes.ErrGRPCUnhealthy) {
		t.Errorf("a fourth voter: %v", err)
	}
	if !a.steady(mute.ID()) {
		t.Fatal("the member was not connected")
	}
	g.wait("the member that does not respond is removed", func() bool {
		_ = a.RemoveMember(t.Context(), mute.ID()) // it may fail in an election
		return a.Cluster().Member(mute.ID()) == nil
	})
}

// etcd allows a membership change after five seconds, whatever the election timeout.
func TestMembersChangeAfterFiveSeconds(t *testing.T) {
	t.Parallel()
	g := patientGroup(t)
	a, b, c := g.members["a"], g.members["b"], g.members["c"]
	g.wait("connected for five seconds", func() bool {
		return min(a.network.Connected(b.ID()), a.network.Connected(c.ID())) >= 5*time.Second
	})
	leaving := b
	if a.Leader() == b.ID() {
		leaving = c
	}
	check(t, a.RemoveMember(t.Context(), leaving.ID()))
}
