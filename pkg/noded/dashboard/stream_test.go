package dashboard

import (
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (f *fixture) record(e events.Event) { f.must(events.Record(f.Context(), f.store, e)) }

// follow stores a repository whose newest commit has failed in one group.
func (f *fixture) follow(reason string) {
	old, newest := gitsource.Commit{ID: "1111111111", Subject: "Add the shop"}, gitsource.Commit{ID: "2222222222", Author: "dana@example.test", Subject: reason}
	putJSON(f, layout.FollowSettings, gitsource.Settings{URL: "https://git.example.test/site.git", Branch: "main"})
	putJSON(f, layout.FollowState, gitsource.State{
		Applied: old, Attempt: gitsource.Attempt{Commit: newest, Outcome: gitsource.Failed},
		Results: map[string]gitsource.Result{
			"base": {Commit: old, Outcome: gitsource.Applied},
			"db":   {Commit: newest, Outcome: "paused"},
			"web":  {Commit: newest, Outcome: gitsource.Failed, File: "web/compose.yaml", Line: 3, Reason: reason},
		},
	})
}

func (f *fixture) pauseUpgrade() {
	putJSON(f, layout.UpgradeOrders, upgrades.Orders{IsPaused: true, Upgrades: map[string]upgrades.Order{upgrades.Release: {Images: []upgrades.Image{{Version: "0.3.0"}}}}})
}

func TestEventsHavePagesAndAFilter(t *testing.T) {
	f := newFixture(t)
	for i := range eventsPerPage + 2 {
		f.record(events.Event{Author: "Dana", Verb: "label", Target: fmt.Sprintf("node/n%02d", i)})
	}
	targets := func(p eventPage) []string {
		return lists.Map(p.Events, func(e events.Event) string { return e.Target })
	}
	first := f.live("")().Events
	require.Len(t, first.Events, eventsPerPage)
	require.Equal(t, "node/n21", first.Events[0].Target)

	filtered := f.live("filter=dana+N00")
	require.Equal(t, []string{"node/n00"}, targets(filtered().Events))
	f.record(events.Event{Author: "dana", Verb: "delete", Target: "group/n00"})
	require.Equal(t, []string{"group/n00", "node/n00"}, targets(filtered().Events))

	second := f.live("event=" + url.QueryEscape(first.Next))().Events
	require.Equal(t, []string{"node/n01", "node/n00"}, targets(second), "a new event moves no later page")
	require.Empty(t, second.Next)
	require.Empty(t, f.live("event=deleted")().Events.Events)
}

func TestAnAnnouncementExcusesOneReboot(t *testing.T) {
	f := newFixture(t)
	boot := events.Event{Author: "cluster", Verb: "boot", Target: "node/n1"}
	f.addLiveNode("n1")
	f.addLiveNode("n2")
	f.record(boot)
	f.put(layout.Reboots+"n1", "boot")
	require.Empty(t, f.live("")().Rebooting, "it is still up")
	f.put(layout.Live+"n1", `{"drain": {"by": ["shutdown"]}}`)
	require.Equal(t, []string{"n1"}, f.live("")().Rebooting, "its services are stopping")
	f.delete(layout.Live + "n1")
	f.delete(layout.Live + "n2")
	require.Equal(t, []string{"n1"}, f.live("")().Rebooting)
	f.record(boot)
	require.Equal(t, []string{"n1"}, f.live("")().Rebooting, "its status is on its way")
	putJSON(f, layout.LastSeen+"n1", time.Now().Add(time.Minute))
	require.Empty(t, f.live("")().Rebooting, "it has been back, so this is a crash")
}

func TestSnapshotHasTheFollowedCommitAndAnUpgradesPause(t *testing.T) {
	f := newFixture(t)
	require.Nil(t, f.live("")().Followed)
	f.follow("it is odd")
	f.pauseUpgrade()
	now := f.live("")()
	require.Contains(t, now.Followed.Repository, "site.git, branch main")
	require.Equal(t, "1111111", now.Followed.Applied.Short())
	require.Equal(t, gitsource.Failed, now.Followed.Results["web"].Outcome)
	require.True(t, now.Upgrades[0].OnPause)
}
