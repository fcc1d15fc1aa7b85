package server

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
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
	g := readyGroup(t, nil, "a")
	leader := g.members["a"]
	frozen := g.addLearner("b", func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/members/promote" {
			_, _ = io.Copy(io.Discard, r.Body) // or the server would not notice that the client has gone
			<-r.Context().Done()
		}
		return true
	})
	g.ready("b")
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := leader.forwardPromotion(ctx, frozen.ID(), 123); !errors.Is(err, rpctypes.ErrGRPCTimeoutDueToConnectionLost) {
		t.Errorf("a frozen member that no longer leads: %v", err)
	}

	g.wait("the leader's refusal is passed on", func() bool {
		return errors.Is(rpctypes.Error(frozen.PromoteMember(ctx, 123)), rpctypes.ErrMemberNotFound)
	})

	check(t, leader.peers.Close())
	if err := frozen.forwardPromotion(ctx, leader.ID(), 123); !errors.Is(err, rpctypes.ErrGRPCTimeoutDueToConnectionLost) {
		t.Errorf("a leader that is gone: %v", err)
	}

	starting := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "this member is starting", http.StatusServiceUnavailable)
	}))
	check(t, starting.Listener.Close())
	var err error
	starting.Listener, err = net.Listen("tcp", strings.TrimPrefix(leader.config.PeerURLs[0], "http://"))
	check(t, err)
	starting.Start()
	defer starting.Close()
	if err := frozen.forwardPromotion(ctx, leader.ID(), 123); !errors.Is(err, rpctypes.ErrGRPCTimeoutDueToConnectionLost) {
		t.Errorf("a leader that is starting: %v", err)
	}
}
