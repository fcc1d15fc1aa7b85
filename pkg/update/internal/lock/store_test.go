package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/update/config"
)

// acquire asks for the lock as the node id1. It returns the holders that are stored afterwards.
func acquire(t *testing.T, c config.KV) (holders []Holder, refusal error) {
	t.Helper()
	require.NoError(t, WithStore(t.Context(), c, func(ctx context.Context, store Store) error {
		refusal = store.Acquire(ctx, Holder{ID: "id1"})
		stored, _, err := store.Read(ctx)
		holders = stored.Holders
		return err
	}))
	return holders, refusal
}

func TestVoterRebootsOnlyIfTheOthersAreHealthy(t *testing.T) {
	for name, test := range map[string]struct {
		change  func(own, other *mockMember)
		granted bool
	}{
		"healthy":                          {func(_, _ *mockMember) {}, true},
		"down":                             {func(_, other *mockMember) { other.status = nil }, false},
		"without a leader":                 {func(_, other *mockMember) { other.status.Leader = 0 }, false},
		"with an alarm":                    {func(_, other *mockMember) { other.status.Errors = []string{"NOSPACE"} }, false},
		"a little behind":                  {func(_, other *mockMember) { other.status.RaftAppliedIndex -= maxLag }, true},
		"far behind":                       {func(_, other *mockMember) { other.status.RaftAppliedIndex -= maxLag + 1 }, false},
		"a learner":                        {func(_, other *mockMember) { other.record.IsLearner = true }, false},
		"down, and this node is a learner": {func(own, other *mockMember) { own.record.IsLearner, other.status = true, nil }, true},
		"down, with its peer port open":    {func(_, other *mockMember) { other.record.PeerURLs, other.status = other.record.ClientURLs, nil }, false},
		"on its own loopback, with its peer port closed": {func(own, other *mockMember) { other.record.ClientURLs = own.record.ClientURLs }, false},
		"on its own loopback, with its peer port open": {func(own, other *mockMember) {
			other.record.PeerURLs, other.record.ClientURLs = other.record.ClientURLs, own.record.ClientURLs
		}, true},
	} {
		s := newMockStore(t, 3)
		test.change(s.members[0], s.members[2])
		s.hold(Holder{ID: "id1"}) // a refusal ends an earlier turn
		holders, err := acquire(t, s.own())
		granted := err == nil && slices.Equal(holders, []Holder{{ID: "id1", Member: 1}})
		refused := errors.As(err, new(Refusal)) && len(holders) == 0
		if granted != test.granted || refused == test.granted {
			t.Errorf("%s: the holders are %+v: %v", name, holders, err)
		}
	}
}

func TestNodeFindsItsMemberByThePeerURL(t *testing.T) {
	for peerURL, want := range map[string]uint64{"unix:///absent": 0, "http://127.0.0.2:2380": 2} {
		s := newMockStore(t, 3)
		s.members[1].record.PeerURLs = []string{peerURL}
		if holders, err := acquire(t, s.remote()); err != nil || !slices.Equal(holders, []Holder{{ID: "id1", Member: want}}) {
			t.Errorf("%s: the holders are %+v: %v", peerURL, holders, err)
		}
	}
}

func TestTwoNodesDoNotBothTakeTheLock(t *testing.T) {
	s, rival := newMockStore(t, 1), Holder{ID: "id2", Name: "rival"}
	s.beforeTxn = func() {
		s.beforeTxn = func() {}
		s.hold(rival)
	}
	holders, err := acquire(t, s.own())
	if !strings.Contains(fmt.Sprint(err), "held by rival") || !slices.Equal(holders, []Holder{rival}) {
		t.Errorf("the holders are %+v: %v", holders, err)
	}
}

func TestOnlyDepartedNodesLoseTheLock(t *testing.T) {
	for name, test := range map[string]struct {
		holder Holder
		stays  bool
	}{
		"a node of the cluster": {Holder{ID: "id2", Node: "second"}, true},
		"never in the cluster":  {Holder{ID: "id3"}, true},
		"a member of the store": {Holder{ID: "id3", Member: 1}, true},
		"a removed node":        {Holder{ID: "id3", Node: "third"}, false},
		"a replaced node":       {Holder{ID: "id3", Node: "second"}, false},
		"a removed member":      {Holder{ID: "id3", Member: 9}, false},
	} {
		s := newMockStore(t, 1)
		s.join("first", "id1")
		s.join("second", "id2")
		s.hold(test.holder)
		shown := Semaphore{Holders: []Holder{test.holder}}
		require.NoError(t, WithStore(t.Context(), s.own(), func(ctx context.Context, store Store) error { return store.DropDeparted(ctx, &shown) }))
		if stays := len(shown.Holders) == 1; stays != test.stays {
			t.Errorf("%s: shows %+v", name, shown.Holders)
		}
		want := Holder{ID: "id1", Member: 1, Node: "first"}
		if test.stays {
			want = test.holder
		}
		if holders, err := acquire(t, s.own()); !slices.Equal(holders, []Holder{want}) {
			t.Errorf("%s: the holders are %+v: %v", name, holders, err)
		}
	}
}

func TestLockNeedsNoAccessToTheNodes(t *testing.T) {
	s := newMockStore(t, 1)
	s.readErr[nodesPrefix] = rpctypes.ErrGRPCPermissionDenied
	if holders, err := acquire(t, s.own()); err != nil || len(holders) != 1 {
		t.Errorf("the holders are %+v: %v", holders, err)
	}
}

func TestUnknownFormatIsNotOverwritten(t *testing.T) {
	for _, text := range []string{`{"format":2}`, `{"format":1,"holders":{}}`} {
		s := newMockStore(t, 1)
		s.values[Key] = text
		err := WithStore(t.Context(), s.own(), func(ctx context.Context, store Store) error { return store.Acquire(ctx, Holder{ID: "id1"}) })
		if !strings.Contains(fmt.Sprint(err), "is not in format 1") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestOnlyOtherHostsCauseAnOutage(t *testing.T) {
	failure := rpctypes.ErrGRPCCorrupt
	for name, test := range map[string]struct {
		size     uint64
		settings func(*mockStore) config.KV
		listErr  error
		outage   bool
	}{
		"a sole member":            {1, (*mockStore).own, nil, false},
		"one of three":             {3, (*mockStore).own, nil, true},
		"a broken one of three":    {3, (*mockStore).own, failure, false},
		"a broken store elsewhere": {1, (*mockStore).remote, failure, true},
	} {
		s := newMockStore(t, test.size)
		settings := test.settings(s)
		require.NoError(t, Probe(t.Context(), settings))
		s.mu.Lock()
		s.readErr[Key], s.listErr = failure, test.listErr
		s.mu.Unlock()
		if err := Probe(t.Context(), settings); err == nil || errors.Is(err, ErrOutage) != test.outage {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSoleMemberElsewhereMayServeOtherNodes(t *testing.T) {
	s := newMockStore(t, 1)
	require.NoError(t, WithStore(t.Context(), s.remote(), func(ctx context.Context, store Store) error {
		alone, err := store.Alone(ctx)
		if alone {
			t.Error("the node takes itself for alone")
		}
		return err
	}))
}
