package apps

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestACopyOfRelease080IsClosedByItsNextDeploy(t *testing.T) {
	c := newShopWithSpare(t)
	c.succeed(deployOfStaging(func(*file) {}))
	c.put(string(keys.Terms("staging")), encode(project.Terms{Revision: 1, Causes: map[int]project.Cause{1: {Verb: "restore", CopyOf: "shop"}}}))
	c.succeed(ofStaging(yes(plan.Intent{Verb: plan.Stop})))
	c.succeed(ofStaging(yes(plan.Intent{Verb: plan.Start})))
	confined, warning := c.confinementOf(t, "staging")
	require.Equal(t, "none", confined)
	require.Regexp(t, "it is a copy of shop.*'appctl deploy.*' confines it", warning)

	closing := deployOfStaging(func(*file) {})
	closing.Yes = false
	c.fail(closing, "confines db, web, cron")
	closing.Yes = true
	c.succeed(closing)
	c.requireConfined(t, "staging", "all")
}

func TestWhatRelease080HasDeployedEmptyIsNotBack(t *testing.T) {
	lost := lostShop(t)
	from := lost.save()
	snapshots := from.Snapshots
	for name, wayOn := range map[string]func(*cluster) RecoveryOptions{
		"given up": func(*cluster) RecoveryOptions { return RecoveryOptions{Node: "n2", EmptyVolumes: []string{"shop"}} },
		"restored": func(c *cluster) RecoveryOptions {
			c.succeed(yes(plan.Intent{Verb: plan.Restore, Restore: plan.RestoreOptions{Snapshot: lost.snapshots[0].ID}}))
			return RecoveryOptions{Node: "n2"}
		},
	} {
		heir := lost.heir(t)
		heir.locked(func() { heir.nodes["n2"].isMute = true })
		from.Snapshots = nil
		require.ErrorContains(t, heir.recover(from), "not back: shop")
		heir.delete(layout.Owed + "shop") // that release has recorded no debts
		heir.succeed(deploy(func(*file) {}))
		heir.locked(heir.write)
		written := heir.view().Rows

		from.Snapshots = snapshots
		report, err := restoreWith(t.Context(), heir.newClient(), from)
		require.ErrorContains(t, err, "not back: shop")
		require.Contains(t, report, "deployed without its data")
		require.Equal(t, written, heir.view().Rows)

		p, err := PlanRestore(from, wayOn(heir), nil)
		require.NoError(t, err)
		require.NoError(t, p.Run(t.Context(), &desk{client: heir.newClient()}), name)
	}
}

func TestASettingOfRelease070WithTheDefaultKeepsTheLast48Hours(t *testing.T) {
	c := newUndeclaredShop(t)
	for keep, want := range map[string]string{
		`{"daily":7,"monthly":6,"weekly":4}`: "keeps all of the last 48 hours, 7 daily, 4 weekly, 6 monthly",
		`{"daily":7}`:                        "keeps 7 daily",
	} {
		c.put(layout.Backups, []byte(`{"schedule":"@daily","repository":"s3:all","environment":null,"keep":`+keep+`}`))
		shown, err := c.client().Backups(t.Context())
		require.NoError(t, err)
		require.Contains(t, shown.Summary(), "schedule: @daily; "+want)
	}
}
