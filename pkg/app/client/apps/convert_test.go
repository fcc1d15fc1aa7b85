package apps

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
)

func conversion() command {
	cmd := deploy(func(f *file) { f.DB = "2" })
	cmd.Database = "db"
	return cmd
}

func TestTheUpgradeOfADatabaseKeepsAllRowsAndCanBeUndone(t *testing.T) {
	c := newShop(t)
	unasked, shown, misnamed := conversion(), conversion(), conversion()
	unasked.Yes, shown.DryRun, misnamed.Database = false, true, "web"
	c.changesNothing(func() {
		c.fail(unasked, "stops shop to upgrade the database of db; if that is what you want, add --yes")
		c.fail(misnamed, `no service "web" that has data`)
		c.says(shown, "web are down for a while")
	})

	c.onRequest = func(_ context.Context, verb transfer.Verb) {
		if verb == transfer.Rehearse {
			c.locked(c.write)
		}
	}
	want := c.view()
	want.Rows = []int{1, 2, 3}
	c.succeed(conversion())
	require.Equal(t, []int{3}, c.written)
	require.Equal(t, want.Rows, c.view().Rows)
	require.Equal(t, "2", c.view().DB)
	c.changesNothing(func() { c.says(conversion(), "--upgrade-database has no effect") })

	c.locked(c.write)
	c.succeed(yes(plan.Intent{Verb: plan.Undo}))
	require.Equal(t, want, c.view())
}

func TestAfterAFailedUpgradeTheOldDatabaseRuns(t *testing.T) {
	c := newShop(t)
	want := c.view()
	c.locked(func() { c.cannotLogIn = true })
	c.fail(conversion(), "nothing has changed")
	require.Equal(t, want, c.view())
	require.False(t, c.interrupted["web"])
	for _, fault := range []faults{{backupsFail: true}, {broken: "db"}, {broken: "web"}} {
		c.locked(func() { c.faults = fault })
		c.fail(conversion(), "the old version runs again on its data")
		require.Equal(t, want, c.view(), fault)
	}
}

func TestTheUpgradeOfADatabaseGetsABackupFirst(t *testing.T) {
	c := newUndeclaredShop(t)
	cmd := deploy(func(f *file) { f.Repository, f.DB = "", "2" })
	cmd.Database = "db"
	c.says(cmd, "backs up db first")
	require.Equal(t, []int{1}, c.snapshots[0].data.Rows)
}

func TestAFailedImageIsNotStartedOnTheOldDatabase(t *testing.T) {
	c := newShop(t)
	c.succeed(deploy(func(f *file) { f.HasUploads = true }))
	cmd := deploy(func(f *file) { f.HasUploads, f.DB, f.Web = true, "2", "2" })
	cmd.Database = "db"
	c.locked(func() { c.broken = "web" })
	c.fail(cmd, "shop stays stopped, because web may keep the new image")
	require.Zero(t, c.view().Running["db"])
}
