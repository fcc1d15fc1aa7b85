package apps

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/fleet/autoupdate"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// newUndeclaredShop has the application shop on n1, with the cluster's backups. Its volume has the row 1, and no snapshot.
func newUndeclaredShop(t *testing.T) *cluster {
	t.Parallel()
	c := newCluster(t)
	c.setBackups()
	first := upgrade("1")
	first.Node = "n1"
	c.succeed(first)
	c.locked(c.write)
	c.reset()
	return c
}

// upgrade is a script's deploy without --yes, of a project that declares no backups, and keeps serving.
func upgrade(web string) command {
	cmd := deploy(func(f *file) { f.Repository, f.Web, f.StartsFirst = "", web, true })
	cmd.Yes = false
	return cmd
}

func (c *cluster) says(cmd command, text string) {
	c.t.Helper()
	o := c.do(cmd)
	require.NoError(c.t, o.err)
	require.Contains(c.t, strings.Join(o.output, "\n"), text)
	c.settle()
}

// wayBackTo returns the advice for a snapshot that was taken before a revision.
func wayBackTo(s snapshot, revision int) string {
	const format = "'appctl restore -p shop --snapshot %.8s' brings back the data from before revision %d, which lacks what was written since %s"
	return fmt.Sprintf(format, s.ID, revision, s.Time.UTC().Format(time.RFC3339))
}

func TestANewImageOfAClientGetsABackupFirst(t *testing.T) {
	c := newUndeclaredShop(t)
	c.locked(func() { c.backupsFail = true })
	c.changesNothing(func() { c.fail(upgrade("2"), "--no-backup") })
	c.reset()
	c.says(upgrade("2"), "backs up db first")
	require.Equal(t, []int{1}, c.snapshots[0].data.Rows)
	require.False(t, c.interrupted["db"])

	c.locked(func() { c.cannotLogIn = true })
	c.says(upgrade("3"), "without a backup of db first, because the node cannot log in; 'appctl backup -p shop db' takes one")
	require.False(t, c.interrupted["db"])
	require.Len(t, c.snapshots, 1)
}

func TestAnAdditionalDeclaredBackupOnlyWarnsOfItsFailure(t *testing.T) {
	c := newShop(t)
	c.succeed(yes(plan.Intent{Verb: plan.Stop})) // so that its backup stops nothing
	c.locked(func() { c.backupsFail = true })
	c.says(deploy(func(f *file) { f.Web, f.StartsFirst = "2", true }), "without a backup of db first, because that has failed: the repository is full")
	require.Equal(t, "2", c.view().Web)
}

func TestAFailedUpgradeAndARollbackNameTheSnapshot(t *testing.T) {
	c := newUndeclaredShop(t)
	c.locked(func() { c.broken = "web" })
	failure := c.do(upgrade("2")).err
	require.ErrorContains(t, failure, wayBackTo(c.snapshots[0], 2))
	c.settle()
	c.reset()

	unhealthy := upgrade("3")
	unhealthy.meanwhile = func() { c.report("n1", "shop") }
	failure = c.do(unhealthy).err
	require.ErrorContains(t, failure, wayBackTo(c.snapshots[1], 3))
	c.report("n1")

	c.locked(c.write)
	c.succeed(upgrade("4"))
	c.says(yes(plan.Intent{Verb: plan.Rollback, DryRun: true}), wayBackTo(c.snapshots[2], 4))
	c.says(yes(plan.Intent{Verb: plan.Rollback, Revision: 1}), wayBackTo(c.snapshots[0], 2))
	require.Len(t, c.snapshots, 3, "an earlier image needs none")
	c.succeed(yes(plan.Intent{Verb: plan.Restore, Restore: plan.RestoreOptions{Snapshot: c.snapshots[0].ID[:8]}}))
	require.Equal(t, []int{1}, c.view().Rows)
}

func TestTheLatestSnapshotIsInDoubtAfterAnotherWasRestored(t *testing.T) {
	c := newUndeclaredShop(t)
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.locked(c.write)
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.succeed(yes(plan.Intent{Verb: plan.Restore, Restore: plan.RestoreOptions{Snapshot: c.snapshots[0].ID[:8]}}))
	c.changesNothing(func() { c.fail(yes(plan.Intent{Verb: plan.Restore}), "a restore has since replaced its data") })

	c.succeed(yes(plan.Intent{Verb: plan.Undo}))
	c.succeed(yes(plan.Intent{Verb: plan.Restore}))
	c.succeed(yes(plan.Intent{Verb: plan.Restore}))
	require.Equal(t, []int{1, 2}, c.view().Rows)
}

func TestARestoreOfOneServiceNamesTheDataThatStays(t *testing.T) {
	c := newUndeclaredShop(t)
	c.succeed(deploy(func(f *file) { f.Repository, f.HasUploads = "", true }))
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.says(yes(plan.Intent{Verb: plan.Restore, Services: []string{"db"}, DryRun: true}), "stays as it is now, and may not fit the restored data; 'appctl restore -p shop --snapshot")
}

func TestASecondTryOfAnUpgradePutsNoSnapshotInDoubt(t *testing.T) {
	c := newUndeclaredShop(t)
	c.succeed(upgrade("2"))
	c.succeed(yes(plan.Intent{Verb: plan.Rollback}))
	c.locked(c.write)
	c.succeed(upgrade("2"))
	c.succeed(yes(plan.Intent{Verb: plan.Restore}))
	require.Equal(t, []int{1, 2}, c.view().Rows)
}

func TestNoWayBackTakesAnEarlierImageForAMovedTag(t *testing.T) {
	c := newUndeclaredShop(t)
	c.says(deploy(func(f *file) { f.Repository, f.DB = "", "2" }), "has moved")
	for _, verb := range []plan.Verb{plan.Restore, plan.Undo, plan.Rollback} {
		o := c.do(yes(plan.Intent{Verb: verb}))
		require.NoError(t, o.err, verb)
		require.NotContains(t, strings.Join(o.output, "\n"), "has moved", verb)
		c.settle()
	}
}

// followTags starts auto-update, which looks at one tag in 20 seconds.
func (c *cluster) followTags() (warnings func() string) {
	need.Long(c.t)
	updates := autoupdate.Controller(autoupdate.Replica{Access: c.access, Nodes: c, Log: storetest.Quiet()})
	replica := runner.Runner{Store: c.store, Node: "n1", TTL: time.Hour, Log: storetest.Quiet()}
	c.running.Go(func() {
		replica.Run(c.t.Context(), runner.Election{Leader: "/test/auto-update", Controllers: []runner.Controller{updates}})
	})
	return func() string {
		text, _ := keyspace.Key[[]byte](layout.ImageWarnings+"shop").Get(c.t.Context(), c.store) // it is asked again
		return string(text)
	}
}

// ageTag lets auto-update take the new image of a service at once.
func (c *cluster) ageTag(service string) {
	c.put(string(catalog.TagChecks.At("shop")), encode(map[string]catalog.TagCheck{service: {Age: 24 * time.Hour}}))
}

func TestAnAutomaticUpdateOfASiteIsATransactionWithItsDatabase(t *testing.T) {
	c := newUndeclaredShop(t)
	c.ageTag("web")
	want := c.view()
	c.followTags()
	want.Web = "moved" // and not db, whose image is too young
	require.Eventually(t, func() bool { return c.view().Web == want.Web }, 5*time.Minute, 100*time.Millisecond)
	c.settle()
	require.Equal(t, want, c.view())
	terms, err := keyspace.Key[[]byte](keys.Terms("shop")).Get(t.Context(), c.store)
	require.NoError(t, err)
	require.Contains(t, string(terms), `"transaction":{"node":"n1"`)
	require.Empty(t, c.exposed)
	c.says(yes(plan.Intent{Verb: plan.Rollback, DryRun: true}), wayBackTo(c.snapshots[0], 2))
}

func TestAnAutomaticUpdateOfASiteIsHeldBackWithoutATransaction(t *testing.T) {
	c := newUndeclaredShop(t)
	c.succeed(deploy(func(f *file) { f.Repository, f.Password = "", "postgres://db.example.com/shop" }))
	c.ageTag("web")
	warnings := c.followTags()
	c.changesNothing(func() {
		const want = `"image web":"its tag has moved, and it is not updated, because a failure would not take the data back: service web names a database`
		require.Eventually(t, func() bool { return strings.Contains(warnings(), want) }, 5*time.Minute, 100*time.Millisecond)
	})
}

func TestTheHistoryComparesARevisionWithWhatRanBeforeIt(t *testing.T) {
	c := newUndeclaredShop(t)
	c.locked(func() { c.broken = "web" })
	c.fail(upgrade("bad"), "")
	c.locked(func() { c.broken = "" })
	c.succeed(upgrade("2"))
	all, err := (&Client{Store: c.store, Access: c.access, Nodes: c}).History(t.Context(), "shop")
	require.NoError(t, err)
	require.Len(t, all, 3)
	require.Contains(t, all[0].Changes[0].Changes, "added")
	require.Len(t, all[2].Changes, 1)
	require.Equal(t, "web", all[2].Changes[0].Service)
	require.NotEqual(t, all[2].Changes[0].Image, all[2].Changes[0].FormerImage)
	require.Equal(t, all[1].Changes[0].FormerImage, all[2].Changes[0].FormerImage, "revision 2 was reverted")
}

func TestAnAutomaticUpdateOfDataIsATransactionAfterADay(t *testing.T) {
	for age, want := range map[time.Duration]string{23 * time.Hour: "1", 24 * time.Hour: "moved"} {
		t.Run(age.String(), func(t *testing.T) {
			c := newUndeclaredShop(t)
			c.put(string(catalog.TagChecks.At("shop")), encode(map[string]catalog.TagCheck{"db": {Age: age}, "web": {At: time.Now().Add(time.Hour)}}))
			warnings := c.followTags()
			require.Eventually(t, func() bool {
				text, _ := keyspace.Key[[]byte](catalog.TagChecks.At("shop")).Get(t.Context(), c.store) // it is asked again
				return strings.Contains(string(text), `"digest":"1"`)
			}, 5*time.Minute, 100*time.Millisecond)
			c.settle()
			require.Equal(t, want, c.view().DB)
			require.Empty(t, warnings())
			terms, err := keyspace.Key[[]byte](keys.Terms("shop")).Get(t.Context(), c.store)
			require.NoError(t, err)
			require.Equal(t, want == "moved", strings.Contains(string(terms), `"transaction":{"node":"n1"`), string(terms))
			require.Equal(t, want == "moved", len(c.snapshots) > 0)
		})
	}
}

func TestAnAutomaticUpdateWaitsForABackupThatWorks(t *testing.T) {
	c := newUndeclaredShop(t)
	c.locked(func() { c.backupsFail = true })
	c.ageTag("web")
	warnings := c.followTags()
	c.changesNothing(func() {
		require.Eventually(t, func() bool { return strings.Contains(warnings(), "the backup before that has failed") }, 5*time.Minute, 100*time.Millisecond)
	})
}

func TestABackupStopsNothingForARevisionThatItsPlanHasNotSeen(t *testing.T) {
	c := newUndeclaredShop(t)
	backUp := yes(plan.Intent{Verb: plan.BackUp})
	backUp.meanwhile = func() { c.succeed(deploy(func(*file) {})) }
	c.reset()
	c.fail(backUp, "another revision than the plan")
	require.False(t, c.interrupted["db"])
}

func TestASecondTryOfAFailedDeployGoesBackToNothing(t *testing.T) {
	c := newShop(t)
	again := deploy(func(f *file) { f.Password = "new" })
	c.locked(func() { c.broken = "web" })
	c.fail(again, "\ndata: was not put back, so whatever revision 2 has written stays\nnext: see 'appctl logs -p shop'")
	c.reset()
	o := c.do(again)
	require.NoError(t, o.err)
	require.NotContains(t, strings.Join(o.output, "\n"), "earlier value")
}
