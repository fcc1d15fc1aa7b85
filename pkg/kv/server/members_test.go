package server

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// TestLaggingMemberDoesNotDenyANewOne stalls a member while another one is added. The stalled one
// must wait for the log before it says that the new one does not exist.
func TestLaggingMemberDoesNotDenyANewOne(t *testing.T) {
	g := readyGroup(t, voting(3), "a", "b", "c")
	lagging := g.follower()
	lagging.turn.Lock()
	defer lagging.turn.Unlock()
	var added *etcdserverpb.Member
	request := &etcdserverpb.MemberAddRequest{PeerURLs: []string{g.address()}}
	g.wait("a learner is added", func() bool {
		for _, n := range g.members {
			if n != lagging {
				_, _ = n.AddMember(t.Context(), request) // it may fail in an election
				added = n.Cluster().At(request.PeerURLs)
			}
		}
		return added != nil
	})

	lagging.leader.Store(lagging.ID()) // as a leader that has sent the commit and has yet to apply it
	defer lagging.leader.Store(0)
	for name, change := range map[string]func(context.Context, uint64) error{"promote": lagging.PromoteMember, "remove": lagging.RemoveMember} {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		err := change(ctx, added.ID)
		cancel()
		if err == nil || errors.Is(err, rpctypes.ErrGRPCMemberNotFound) {
			t.Errorf("%s: got %v, want a timeout", name, err)
		}
	}
}

func TestPromotionWithAnUnreachableLeaderIsAnOutage(t *testing.T) {
	g := readyGroup(t, voting(3), "a", "b", "c")
	asked := g.members["a"]
	err := asked.forwardPromotion(t.Context(), g.members["b"].ID(), 123)
	if err == nil || errors.Is(err, rpctypes.ErrGRPCTimeoutDueToConnectionLost) {
		t.Errorf("an unknown member: %v", err)
	}
	check(t, g.members["b"].peers.Close())
	if err := asked.forwardPromotion(t.Context(), g.members["b"].ID(), 123); !errors.Is(err, rpctypes.ErrGRPCTimeoutDueToConnectionLost) {
		t.Errorf("a leader that is gone: %v", err)
	}
}
