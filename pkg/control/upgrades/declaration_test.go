package upgrades

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (s *State) declare(version string, options map[string]string) {
	s.Orders = s.Declaring(Declaration{Version: version, Options: options}, nil, "commit", time.Now())
}

func build(version string) Request {
	r := handOver("1", nil)
	r.Images[0].Version = version
	return r
}

func running(version string) []registry.Entry {
	return []registry.Entry{{Node: registry.Node{Name: "db"}, Status: &registry.Status{Version: version}}}
}

func TestAVersionIsAdmittedByItsComponents(t *testing.T) {
	for version, want := range map[string]bool{
		"0.11": true, "0.11.0": true, "0.11.0.20270110180000": true, "0.11.1~rc1": true,
		"0.110": false, "0.1": false, "0.12.0": false, "0.11~rc1": false, "10.11": false, "": false,
	} {
		require.Equal(t, want, Declaration{Version: "0.11"}.Admits(version), version)
		require.True(t, Declaration{}.Admits(version))
	}
}

func TestTheFaultsOfADeclarationNameTheirKeys(t *testing.T) {
	for want, d := range map[string]Declaration{
		"version":  {Version: "v1"},
		"parallel": {Options: map[string]string{"parallel": "2"}},
		"batch":    {Options: map[string]string{"batch": "many", "canary": "1"}},
		"soak":     {Options: map[string]string{"soak": "1h"}},
		"":         {Version: "0.11", Options: map[string]string{"canary": "1", "soak": "1h", "batch": "10%", "hold": "a,b"}},
	} {
		key, err := d.Check()
		require.Equal(t, want, key)
		require.Equal(t, want != "", err != nil, err)
	}
}

func TestAReleaseWaitsBesideTheNamedOne(t *testing.T) {
	s := NewState()
	s.declare("1", nil)
	named := s.take(t, build("1.1"), upgrader)
	next := build("2.1")
	next.Terms.Nodes = []string{"db"}
	require.Equal(t, named, s.take(t, next, upgrader))
	require.Contains(t, next.event(upgrader, s.Orders).Detail, "waits")

	before := s.Orders
	next.Images[0].Bundles = nil
	s.take(t, next, operator)
	require.Equal(t, before.Waiting.Images, s.Orders.OrderOf(next.Images).Images, "it is not sent twice")
	require.Equal(t, upgrader.ID, s.Orders.Waiting.Signer)
	require.True(t, next.isRepetition(before, s.Orders))

	next.Terms.Force = true
	_, err := s.After(next, operator, nodes, time.Now())
	require.ErrorContains(t, err, "2.1 waits until a commit names it")

	require.Equal(t, "1.2", s.take(t, build("1.2"), upgrader).Version(), "the fixes go on")
	s.declare("2", nil)
	require.Equal(t, "2.1", s.Orders.Upgrades[Release].Version())
	require.Empty(t, s.Orders.Upgrades[Release].Nodes)
	require.Zero(t, s.Orders.Waiting)
	require.Zero(t, s.Orders.WaitingSince)

	s.declare("1", nil)
	require.Equal(t, "1.3", s.take(t, build("1.3"), upgrader).Version(), "a release that is no longer named holds up no fix")
}

func TestTheAlertCountsFromTheFirstReleaseThatWaited(t *testing.T) {
	s, began := NewState(), time.Now()
	s.declare("1", nil)
	for day, version := range []string{"2.1", "2.2"} {
		var err error
		s.Orders, err = s.After(build(version), upgrader, nodes, began.AddDate(0, 0, day))
		require.NoError(t, err)
	}
	for stage, age := range []time.Duration{13*24*time.Hour - time.Second, 13 * 24 * time.Hour} {
		all := s.VersionFindings(running("1.0"), began.Add(age))
		require.Len(t, all, 1)
		require.Contains(t, all[0].Line(), "warning: upgrade waiting: 2.2 waits")
		require.Equal(t, stage, all[0].Stage)
	}
	s.declare("", nil)
	require.Equal(t, "2.2", s.Orders.Upgrades[Release].Version())
	require.Empty(t, s.VersionFindings(running("1.0"), began))
}

func TestAVersionThatTheClusterLacksIsAProblem(t *testing.T) {
	s := NewState()
	s.declare("2", nil)
	require.Empty(t, s.VersionFindings(running("2.0"), time.Now()), "as after an installation")
	require.Equal(t, finding.Problem, s.VersionFindings(running("1"), time.Now())[0].Severity)
	s.take(t, build("2.1"), upgrader)
	require.Empty(t, s.VersionFindings(running("1"), time.Now()))
}

func TestNoDeclarationUndoesARollback(t *testing.T) {
	s := NewState()
	s.declare("2", nil)
	s.take(t, build("2.1"), upgrader)
	back := s.take(t, Request{Verb: RollBack}, operator)
	for _, version := range []string{"2", "1", "2.1", ""} {
		s.declare(version, nil)
		require.Equal(t, back, s.Orders.Upgrades[Release], version)
	}
}

func TestOnlyAChangeToAnOlderVersionTakesNodesBack(t *testing.T) {
	s := NewState()
	s.take(t, build("2.1"), upgrader)
	for version, want := range map[string]int{"1": 1, "2.0": 1, "2": 0, "3": 0, "": 0} {
		require.Len(t, s.Ahead(Declaration{Version: version}, running("2.1")), want, version)
	}
	s.declare("1", nil)
	require.False(t, s.Orders.Upgrades[Release].GoesBack, "nobody has consented")
	require.Empty(t, s.Ahead(Declaration{Version: "1"}, running("2.1")))
}

func TestTheOptionsOfTheFileAndOfACommand(t *testing.T) {
	s := NewState()
	s.take(t, Request{Verb: Adjust, Options: map[string]string{"hold": "db"}}, operator)
	s.declare("", map[string]string{"canary": "1", "soak": "1h", "batch": "2"})
	const declared = "canary 1; soak 1h0m0s; batches of 2; holds back db"
	require.Equal(t, declared, Describe(s.take(t, build("2"), upgrader).Strategy))
	s.take(t, Request{Verb: Adjust, Options: map[string]string{"soak": "0s"}}, operator)
	require.Zero(t, s.take(t, build("2"), upgrader).Strategy.Soak)
	require.Equal(t, declared, Describe(s.take(t, build("3"), upgrader).Strategy))

	s.declare("", map[string]string{"canary": "2"})
	const left = "canary 2; 1 at a time; holds back db"
	require.Equal(t, left, Describe(s.Orders.Upgrades[Release].Strategy))
	s.declare("", nil)
	require.Equal(t, left, Describe(s.Orders.Strategy))
}

func TestTheDeclarationIsSavedWithoutTheReleases(t *testing.T) {
	s := NewState()
	s.declare("1", map[string]string{"hold": "db"})
	s.take(t, build("2"), upgrader)
	restored := stateOf(map[string]string{layout.UpgradeOrders: string(OrdersKey.Put(s.Orders.Lasting()).ValueBytes())})
	require.Equal(t, s.Orders.Declared, restored.Orders.Declared)
	require.Empty(t, restored.WaitingVersion())
}
