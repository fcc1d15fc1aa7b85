package notify

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (f *fixture) warnsOfNoAlerts() bool {
	cluster, err := overview.Read(f.t.Context(), f.store)
	require.NoError(f.t, err)
	return slices.ContainsFunc(cluster.Problems(nil), func(p overview.Problem) bool { return p.Topic == "alerts" && p.Warning })
}

func TestTheWarningStandsUntilTheOwnerDecides(t *testing.T) {
	f := newFixture(t)
	done := make(chan struct{})
	t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		Run(t.Context(), f.store, "a", t.TempDir(), t.TempDir()+"/notified", func(string, error) {})
	}()
	require.Eventually(t, f.warnsOfNoAlerts, storeTimeout, storeTimeout/500, "a new cluster")

	for i, step := range []struct {
		change  Change
		failure string
		warns   bool
	}{
		{change: Change{}, warns: true},
		{change: Change{Webhook: new("http://")}, failure: "expected a URL", warns: true},
		{change: Change{Decline: true}},
		{change: Change{Webhook: new("")}},
		{change: Change{Webhook: &f.url}},
		{change: Change{Decline: true}, failure: "cannot decline"},
		{change: Change{Webhook: new("")}, warns: true},
		{change: Change{Heartbeat: &f.url}, warns: true},
		{change: Change{Decline: true}},
		{change: Change{Heartbeat: new(""), Decline: true}},
	} {
		_, _, err := Configure(t.Context(), f.store, step.change)
		if step.failure == "" {
			require.NoError(t, err, i)
		} else {
			require.ErrorContains(t, err, step.failure, i)
		}
		require.Equal(t, step.warns, f.warnsOfNoAlerts(), i)
	}
}

func TestTheMarkFollowsSettingsThatWereWrittenWithoutIt(t *testing.T) {
	f := newFixture(t)
	n := f.replica("a")
	off, on := notifyconf.Key.Encode(notifyconf.Settings{Delay: notifyconf.DefaultDelay}), notifyconf.Key.Encode(notifyconf.Settings{Delay: notifyconf.DefaultDelay, Webhook: f.url})
	for _, text := range []string{off, on, off, "damaged"} {
		f.put(layout.NotificationSettings, text)
		s, err := load(t.Context(), f.store)
		require.NoError(t, err)
		n.mark(t.Context(), s)
		require.Equal(t, text == off, f.warnsOfNoAlerts(), text)
	}
}

func TestAnEmptiedStoreGetsNoMark(t *testing.T) {
	f := newFixture(t)
	f.delete(layout.FormatKey)
	s, err := load(t.Context(), f.store)
	require.NoError(t, err)
	n := f.replica("a")
	n.mark(t.Context(), s)
	require.False(t, f.warnsOfNoAlerts())
	f.put(layout.FormatKey, layout.Format)
	n.mark(t.Context(), s)
	require.True(t, f.warnsOfNoAlerts())
}

func TestARecoveryKeepsTheDecision(t *testing.T) {
	f := newFixture(t)
	before, err := load(t.Context(), f.store)
	require.NoError(t, err)
	f.replica("a").mark(t.Context(), before)
	require.True(t, f.warnsOfNoAlerts())
	require.NoError(t, notifyconf.Restore(t.Context(), f.store, notifyconf.Settings{Delay: notifyconf.DefaultDelay, Declined: true}))
	f.replica("b").mark(t.Context(), before) // a replica that is late
	require.False(t, f.warnsOfNoAlerts())
}
