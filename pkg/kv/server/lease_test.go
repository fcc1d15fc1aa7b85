package server

import (
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
)

// TestLeaseEndsWithUsers has a lease end while only users may delete its key.
func TestLeaseEndsWithUsers(t *testing.T) {
	s := start(t, t.TempDir())
	for _, r := range []*etcdserverpb.InternalRaftRequest{
		{AuthUserAdd: &etcdserverpb.AuthUserAddRequest{Name: auth.Root, Options: nil, HashedPassword: "eA=="}},
		{AuthRoleAdd: &etcdserverpb.AuthRoleAddRequest{Name: auth.Root}},
		{AuthUserGrantRole: &etcdserverpb.AuthUserGrantRoleRequest{User: auth.Root, Role: auth.Root}},
		{AuthEnable: &etcdserverpb.AuthEnableRequest{}},
		{LeaseGrant: &etcdserverpb.LeaseGrantRequest{ID: 7, TTL: 1}},
		{Put: &etcdserverpb.PutRequest{Key: []byte("a"), Lease: 7}},
	} {
		r.Header = &etcdserverpb.RequestHeader{Username: auth.Root, AuthRevision: s.Auth().View().Revision}
		if _, err := s.Do(t.Context(), r); err != nil {
			t.Fatal(r, err)
		}
	}
	changes, err := s.Watches().Wait(t.Context(), []byte("a"), []byte("b"), s.View().Rev+1)
	if err != nil || !changes.Versions[0].Deleted() {
		t.Error(changes, err)
	}
}

// TestDeposedLeaderEndsNoLease has a leader hear of the next one, and then look at the time.
func TestDeposedLeaderEndsNoLease(t *testing.T) {
	s := start(t, t.TempDir())
	if _, err := s.Do(t.Context(), &etcdserverpb.InternalRaftRequest{LeaseGrant: &etcdserverpb.LeaseGrantRequest{ID: 7, TTL: 1}}); err != nil {
		t.Fatal(err)
	}
	err := s.call(t.Context(), func() {
		next := &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: proto.Uint64(9), To: proto.Uint64(s.ID()), Term: proto.Uint64(s.raftTerm.Load() + 1)}
		if err := s.replica.Step(next); err != nil {
			t.Error(err)
		}
		s.expireLeases(time.Now().Add(time.Hour))
		if len(s.revokes)+len(s.held)+len(s.waiting) > 0 {
			t.Error("it asks the next leader to end a lease")
		}
	})
	if err != nil {
		t.Error(err)
	}
}

// TestRenewalThroughAFollowerThatAppliesNothing stands for one that is far behind.
func TestRenewalThroughAFollowerThatAppliesNothing(t *testing.T) {
	g := readyGroup(t, func(c *Config) { c.Election = 2 * time.Second }, "a", "b", "c")
	leader, follower := g.leader(), g.follower()
	g.write(follower, "it knows the leader")
	follower.turn.Lock()
	defer follower.turn.Unlock()
	_, err := leader.Do(t.Context(), &etcdserverpb.InternalRaftRequest{LeaseGrant: &etcdserverpb.LeaseGrantRequest{ID: 7, TTL: 60}})
	check(t, err)
	if ttls, err := follower.RenewAll(t.Context(), []int64{7, 8}); err != nil || ttls[0] != 60 || ttls[1] != 0 {
		t.Errorf("renewed for %v: %v", ttls, err)
	}
}

func TestRenewalFollowsTheLeadership(t *testing.T) {
	g := readyGroup(t, nil, "a", "b", "c")
	leader, follower := g.leader(), g.follower()
	_, err := follower.Do(t.Context(), &etcdserverpb.InternalRaftRequest{LeaseGrant: &etcdserverpb.LeaseGrantRequest{ID: 7, TTL: 60}})
	check(t, err)
	leader.turn.Lock() // it is frozen
	defer leader.turn.Unlock()
	if ttl, err := follower.Renew(t.Context(), 7); err != nil || ttl != 60 {
		t.Errorf("renewed for %d: %v", ttl, err)
	}
}
