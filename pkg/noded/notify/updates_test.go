package notify

import (
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestEachSuccessfulUpdateArrivesOnce(t *testing.T) {
	f := newFixture(t)
	f.put(layout.NotificationSettings, notifyconf.Key.Encode(notifyconf.Settings{Webhook: f.url, Template: notifyconf.Placeholder, Delay: notifyconf.DefaultDelay}))
	var group rollout.Group
	state := rollout.Rollout{History: rollout.History{Earlier: map[int]rollout.Phase{}}}
	store := func(author string, phase rollout.Phase, age time.Duration) {
		r := rollout.Revision{Number: len(group.Revisions) + 1, Author: author, Note: "new image for web", Time: f.now.Add(-age)}
		group.Revisions = append(group.Revisions, r)
		state.History.Earlier[state.Target.Number] = state.Phase
		state.Target, state.Phase = r, phase
		if phase == rollout.Done {
			state.Stable = r
		}
		f.put(layout.Specs+"shop", keys.Specs.At("shop").Encode(group))
		f.put(layout.GroupRollouts+"shop", keys.Rollouts.At("shop").Encode(state))
	}
	a := f.replica("a")
	store(project.AutoUpdateAuthor, rollout.Done, oldestUpdate)
	store(project.AutoUpdateAuthor, rollout.Reverted, 0)
	store("alice", rollout.Done, 0)
	require.Empty(t, f.pass(a), "an old update, a failed one, and a deploy")

	f.status.Store(http.StatusBadGateway)
	store(project.AutoUpdateAuthor, rollout.Done, 0)
	store(project.AutoUpdateAuthor, rollout.Done, 0)
	store("alice", rollout.Done, 0)
	require.Empty(t, f.pass(a))
	f.status.Store(http.StatusOK)
	const want = "UPDATED shop to revision 4 by auto-update; new image for web\nUPDATED shop to revision 5 by auto-update; new image for web"
	require.Equal(t, []string{want}, f.pass(a))
	require.Empty(t, f.pass(f.replica("a")), "after a restart")
}

func TestAnUpgradeThatEndsSendsOneMessage(t *testing.T) {
	f := newFixture(t)
	f.put(layout.NotificationSettings, notifyconf.Key.Encode(notifyconf.Settings{Webhook: f.url, Template: notifyconf.Placeholder, Delay: notifyconf.DefaultDelay}))
	store := func(attempt int, course upgrades.Course) {
		order := upgrades.Order{Attempt: attempt, Images: []upgrades.Image{{Version: strconv.Itoa(attempt)}}}
		course.Attempt = attempt
		f.put(layout.UpgradeOrders, string(upgrades.OrdersKey.Put(upgrades.Orders{Upgrades: map[string]upgrades.Order{upgrades.Release: order}}).ValueBytes()))
		f.put(layout.UpgradeRecords+"a", string(upgrades.Records.At("").Put(upgrades.Record{Upgrade: upgrades.Release, Attempt: attempt, Standing: upgrades.Current}).ValueBytes()))
		f.put(layout.UpgradeCourses+upgrades.Release, string(upgrades.Courses.At("").Put(course).ValueBytes()))
	}
	a := f.replica("a")
	store(1, upgrades.Course{Course: rollout.Course{Phase: rollout.Done}})
	require.Empty(t, f.pass(a), "all nodes had it already")
	store(2, upgrades.Course{Course: rollout.Course{Phase: rollout.Done}, Finished: f.now})
	require.Equal(t, []string{"UPDATED the operating system: 2 is on 1 of 1 nodes"}, f.pass(a))
	require.Empty(t, f.pass(f.replica("a")), "after a restart")

	store(3, upgrades.Course{Course: rollout.Course{Phase: rollout.Paused, FailedOn: "a", Failure: "it is off"}})
	a = f.replica("a")
	messages := append(f.pass(a), f.pass(a)...)
	require.Len(t, messages, 1)
	require.Contains(t, messages[0], "PROBLEM cluster: warning: upgrade to 3: it is halted")
}

func TestTheMessageOfAnUpdateHasItsImages(t *testing.T) {
	u := update{group: "shop", PastRevision: catalog.PastRevision{Revision: rollout.Revision{Number: 7}}}
	u.Changes = []plan.ServiceChange{{Service: "web", FormerImage: "acme/shop:1@aa", Image: "acme/shop:1@bb"}}
	require.Equal(t, "UPDATED shop to revision 7 by auto-update; web: shop:1@aa -> bb", u.String())
}

func TestAReleaseThatWaitsIsAnAlertOnlyAfter13Days(t *testing.T) {
	for days, want := range map[int]int{12: 0, 13: 1} {
		cluster := overview.Cluster{Store: overview.Store{Quorum: true}}
		cluster.Upgrades.Orders = upgrades.Orders{
			Declared: upgrades.Declaration{Version: "1"}, Waiting: upgrades.Order{Images: []upgrades.Image{{Version: "2"}}},
			WaitingSince: time.Now().UTC().AddDate(0, 0, -days),
		}
		v := newView(cluster, nil, nil)
		require.Len(t, v.all, 1)
		require.Len(t, v.findings, want)
	}
}
