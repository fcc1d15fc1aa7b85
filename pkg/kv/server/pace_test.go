package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestALoneMemberRestsOnlyWhileNothingIsDue(t *testing.T) {
	g := newGroup(t)
	g.initial["a"] = []string{g.address()}
	config := g.config("a")
	config.Election = 50 * time.Second // so a rest outlasts the lease
	s := g.start(config).Server
	holds := func(condition func() bool) func() bool {
		return func() (result bool) {
			require.NoError(t, s.call(t.Context(), func() { result = condition() }))
			return result
		}
	}
	rests := holds(func() bool { return s.resting })
	g.wait("a rest", rests)

	_, err := s.Do(t.Context(), &etcdserverpb.InternalRaftRequest{LeaseGrant: &etcdserverpb.LeaseGrantRequest{ID: 1, TTL: 1}})
	require.NoError(t, err)
	g.wait("the lease's end", holds(func() bool {
		_, _, err := s.machine().Leases.Left(1, time.Now())
		return err != nil
	}))
	g.wait("another rest", rests)
	put(t, s, "a", "b")
	require.False(t, holds(func() bool { return s.resting && s.index != s.storedIndex })())

	_, err = s.AddMember(t.Context(), &etcdserverpb.MemberAddRequest{PeerURLs: []string{g.address()}, IsLearner: true})
	require.NoError(t, err)
	g.wait("the flush", holds(func() bool { return s.index == s.storedIndex }))
	require.NoError(t, s.call(t.Context(), s.planTick))
	require.False(t, rests(), "a learner needs heartbeats")
}
