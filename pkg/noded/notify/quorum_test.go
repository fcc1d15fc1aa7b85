package notify

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A loneStore responds only from its own copy, or not at all.
type loneStore struct {
	clientv3.KV
	isDead bool
}

func (s *loneStore) Get(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if s.isDead || !clientv3.OpGet(key, options...).IsSerializable() {
		return nil, errors.New("no leader")
	}
	return s.KV.Get(ctx, key, options...)
}

func TestALostQuorumIsOneMessageAndItsEndAnother(t *testing.T) {
	f := newFixture(t)
	f.put(layout.NotificationSettings, notifyconf.Key.Encode(notifyconf.Settings{Webhook: f.url, Template: notifyconf.Placeholder, Delay: notifyconf.DefaultDelay}))
	f.put(layout.Live+"a", `{"compose": 9}`)
	store, dir, seesA := &loneStore{KV: f.store.KV}, t.TempDir(), true
	start := func(node string) *quorumAlarm {
		q := newQuorumAlarm(store, node, filepath.Join(dir, node))
		q.responds = func(context.Context, netip.AddrPort) bool { return seesA }
		return q
	}
	pass := func(d time.Duration, hasQuorum bool, alarms ...*quorumAlarm) (messages []string) {
		for range d / maxInterval {
			f.now = f.now.Add(maxInterval)
			for _, q := range alarms {
				q.round(t.Context(), hasQuorum, f.now)
			}
		}
		for len(f.bodies) > 0 {
			messages = append(messages, <-f.bodies)
		}
		return messages
	}
	const while = 4 * time.Minute
	a, b := start("a"), start("b")
	require.Empty(t, pass(time.Minute, false, a, b), "an election")
	require.Empty(t, pass(while, true, a, b))

	f.status.Store(http.StatusBadGateway)
	require.Empty(t, pass(while, false, a, b))
	f.status.Store(http.StatusOK)
	const problem = "PROBLEM a: quorum: its replica of the store is down or has no quorum, so other problems may go unreported\nNext, on a: sudo nodectl cluster"
	require.Equal(t, []string{problem}, pass(while, false, a, b))
	a = start("a")
	require.Empty(t, pass(while, false, a, b), "noded has restarted")
	require.Equal(t, []string{"RESOLVED a: quorum"}, pass(while, true, a, b))

	t.Log("a reboots and does not return, and then b's kvd dies")
	f.put(layout.Reboots+"a", "the old boot")
	seesA = false
	require.Empty(t, pass(while, false, b))
	store.isDead = true
	require.Len(t, pass(Excuse, false, b), 1)
}

func TestNoReplicaLeavesTheMessageToOneThatCannotSendIt(t *testing.T) {
	f := newFixture(t)
	f.put(layout.NotificationSettings, notifyconf.Key.Encode(notifyconf.Settings{Webhook: f.url, Template: notifyconf.Placeholder, Delay: notifyconf.DefaultDelay}))
	f.put(layout.Live+"a", `{"compose": 9}`)
	b := newQuorumAlarm(f.store.KV, "b", filepath.Join(t.TempDir(), "sent"))
	b.responds = func(_ context.Context, to netip.AddrPort) bool { return to.Port() != layout.PeerPort } // its kvd has not started
	for range 2 * notifyconf.DefaultDelay / maxInterval {
		f.now = f.now.Add(maxInterval)
		b.round(t.Context(), false, f.now)
	}
	require.Len(t, f.bodies, 1)
}

func TestRunTellsOfALostQuorum(t *testing.T) {
	f := newFixture(t)
	f.put(layout.NotificationSettings, notifyconf.Key.Encode(notifyconf.Settings{Webhook: f.url, Template: notifyconf.Placeholder, Delay: 5 * time.Second}))
	f.store.KV = &loneStore{KV: f.store.KV}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	file := filepath.Join(t.TempDir(), "sent")
	running.Go(func() { Run(t.Context(), f.store, "a", filepath.Dir(file), file, func(string, error) {}) })
	select {
	case body := <-f.bodies:
		require.Contains(t, body, "PROBLEM a: quorum")
	case <-time.After(time.Minute):
		t.Fatal("no message has arrived")
	}
}
