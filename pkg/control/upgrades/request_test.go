package upgrades

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

var (
	operator = Caller{Name: "ann", ID: "a", IsOperator: true}
	upgrader = Caller{Name: "upgrade-timer", ID: "t"}
	nodes    = []registry.Entry{{Node: registry.Node{Name: "db"}}, {Node: registry.Node{Name: "web"}}}
)

func handOver(version string, options map[string]string) Request {
	digest := fmt.Sprintf("%064s", version)
	image := Image{Version: version, Platform: "x86-64/default", RootHash: digest, Bundles: []Bundle{{Digest: digest, Size: 1}}}
	return Request{Verb: HandOver, Images: []Image{image}, Options: options, Terms: Terms{Timeout: time.Hour}}
}

func (s *State) take(t *testing.T, r Request, c Caller) Order {
	t.Helper()
	var err error
	s.Orders, err = s.After(r, c, nodes, time.Now())
	require.NoError(t, err)
	return s.Orders.Upgrades[Release]
}

func TestAnUpgraderOnlyHandsOverReleases(t *testing.T) {
	s := NewState()
	s.take(t, handOver("2", map[string]string{"canary": "1", "soak": "1h", "hold": "db"}), operator)
	s.take(t, Request{Verb: Pause}, operator)
	for _, verb := range []Verb{Adjust, Pause, Resume, RollBack, "other"} {
		_, err := s.After(Request{Verb: verb}, upgrader, nodes, time.Now())
		require.ErrorIs(t, err, ErrNeedsOperator, verb)
	}
	for _, option := range StrategyOptions() {
		_, err := s.After(handOver("2", map[string]string{option: "0"}), upgrader, nodes, time.Now())
		require.ErrorIs(t, err, ErrNeedsOperator, option)
	}
	order := s.take(t, handOver("3", nil), upgrader)
	require.Equal(t, "canary 1; soak 1h0m0s; 1 at a time; holds back db", Describe(order.Strategy))
	require.True(t, s.Orders.IsPaused)

	s.take(t, Request{Verb: RollBack}, operator)
	for _, version := range []string{"2", "3"} {
		r := handOver(version, nil)
		r.Terms.Retry = true
		_, err := s.After(r, upgrader, nodes, time.Now())
		require.ErrorIs(t, err, ErrNeedsOperator, "%s would end the rollback", version)
		_, err = s.After(r, operator, nodes, time.Now())
		require.NoError(t, err)
	}
}

func TestWhoVouchesForTheBundles(t *testing.T) {
	s := NewState()
	first := s.take(t, handOver("2", nil), upgrader)
	again := handOver("2", nil)
	again.Images[0].Bundles = nil
	require.Equal(t, first, s.take(t, again, operator), "who has sent no bundle")
	resent := s.take(t, handOver("2", nil), operator)
	require.Equal(t, operator.ID, resent.Signer)
	require.Equal(t, first.Attempt, resent.Attempt, "the soak goes on")
}

func TestRefusedRequests(t *testing.T) {
	s := NewState()
	s.take(t, handOver("2", nil), operator)
	for want, change := range map[string]func(*Request){
		"which is newer than 1":    func(r *Request) { *r = handOver("1", nil) },
		"so it needs --canary":     func(r *Request) { r.Options = map[string]string{"soak": "1h"} },
		"--soak takes 0s to":       func(r *Request) { r.Options = map[string]string{"soak": "-1s", "canary": "1"} },
		"--batch: it takes":        func(r *Request) { r.Options = map[string]string{"batch": "many"} },
		`no node is named "mail"`:  func(r *Request) { r.Options = map[string]string{"hold": "mail"} },
		"which no node has":        func(r *Request) { r.Options = map[string]string{"by-label": "zone"} },
		`has no option "parallel"`: func(r *Request) { r.Options = map[string]string{"parallel": "9"} },
		"--timeout takes":          func(r *Request) { r.Terms.Timeout = 0 },
		"--commit takes":           func(r *Request) { r.Terms.Commit = "main" },
		"needs its SHA-256 digest": func(r *Request) { r.Images[0].Bundles[0].Digest = "../../etc/shadow" },
		"cannot use the platform":  func(r *Request) { r.Images[0].Platform = "" },
		"a release has 1 to":       func(r *Request) { r.Images = nil },
		"no upgrade is paused":     func(r *Request) { r.Verb = Resume },
	} {
		r := handOver("3", nil)
		change(&r)
		_, err := s.After(r, operator, nodes, time.Now())
		require.ErrorContains(t, err, want)
	}
}

func TestARepetitionIsNoEvent(t *testing.T) {
	s := NewState()
	repeats := func(r Request) bool {
		before := s.Orders
		s.take(t, r, operator)
		return r.isRepetition(before, s.Orders)
	}
	require.False(t, repeats(handOver("2", nil)))
	require.True(t, repeats(handOver("2", nil)))
	batch := map[string]string{"batch": "2"}
	require.False(t, repeats(handOver("2", batch)))
	require.True(t, repeats(handOver("2", batch)))
	require.False(t, repeats(Request{Verb: Pause}))
	require.False(t, repeats(handOver("3", nil)))
	retry := handOver("3", nil)
	retry.Terms.Retry = true
	require.False(t, repeats(retry))
}

func TestABatchOfZeroRestoresTheDefault(t *testing.T) {
	s := NewState()
	usual := Describe(s.Orders.Strategy)
	require.NotEqual(t, usual, Describe(s.take(t, handOver("2", map[string]string{"batch": "2"}), operator).Strategy))
	require.Equal(t, usual, Describe(s.take(t, handOver("2", map[string]string{"batch": "0"}), operator).Strategy))
}

func TestARollbackClaimsNoNodeThatNeverHadTheRelease(t *testing.T) {
	status := Status{Version: "3", GoesBack: true, Nodes: []Member{
		{Node: "a", Standing: Waiting, Version: "3"},
		{Node: "b", Standing: Current, Version: "1"},
		{Node: "c", Standing: Current, Version: "1"},
	}}
	require.Equal(t, "rollback of 3: 1 of 3 nodes may still run it", status.summary())
	status.Nodes[0].Standing = Current
	require.Equal(t, "rollback of 3: none of 3 nodes runs it", status.summary())
}

func TestTheEventOfARetrySaysSo(t *testing.T) {
	r := Request{Verb: HandOver, Options: map[string]string{"soak": "25s"}, Terms: Terms{Retry: true}}
	require.Equal(t, "--soak=25s --retry", r.event(Caller{}, Orders{}).Detail)
}
