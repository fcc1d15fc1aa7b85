package apps

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// client returns one for commands that only read.
func (c *cluster) client() *Client {
	log := func(line string) { c.t.Log(line) }
	return &Client{Store: c.store, Access: c.access, Nodes: c, Say: log, Warn: log}
}

func TestAFailedRollbackNamesTheSnapshotFromBeforeTheUpgrade(t *testing.T) {
	c := newUndeclaredShop(t)
	c.succeed(deploy(func(f *file) { f.Repository, f.DB = "", "2" }))
	c.locked(func() { c.broken = "db" })
	rollback := yes(plan.Intent{Verb: plan.Rollback, Revision: 1})
	failure := c.do(rollback).err
	c.settle()
	require.Len(t, c.snapshots, 2, "the rollback has taken one of its own")
	require.ErrorContains(t, failure, wayBackTo(c.snapshots[0], 2))
	require.NotContains(t, failure.Error(), c.snapshots[1].ID[:8])

	c.report("n1", "shop")
	status, err := c.client().List(t.Context(), "shop", appstatus.Full)
	require.NoError(t, err)
	require.Contains(t, status[0].Notes, wayBackTo(c.snapshots[0], 2))

	again := c.do(rollback)
	require.Contains(t, strings.Join(again.output, "\n"), wayBackTo(c.snapshots[0], 2))
}

func TestAFailedRestoreNamesTheOtherWays(t *testing.T) {
	c := newShop(t)
	c.locked(func() { c.loadsFail = true })
	require.EqualError(t, c.do(restoreOf("")).err, "cannot restore service db, so nothing has changed: n1: the dump does not load")

	c.addSnapshot(c.snapshots[0], "proved", []int{1}, "db", transfer.TrialTag+transfer.Restored)
	c.addSnapshot(c.snapshots[0], "latest", []int{1}, "db")
	c.succeed(deploy(func(f *file) { f.Script = "a setting that makes the load work" }))
	failure := c.do(restoreOf("")).err
	require.ErrorContains(t, failure, "definition of db, and --data-only keeps")
	proved := fmt.Sprintf("--snapshot proved takes the last other snapshot of db that has passed a trial restore, of %s", c.snapshots[1].Time.UTC().Format(time.RFC3339))
	require.ErrorContains(t, failure, proved)
	require.NotContains(t, failure.Error(), "registry")
	require.NotContains(t, c.do(restoreOf("proved")).err.Error(), "passed a trial restore")
}

func TestTheTimeoutOfARestoreIsOnlyForItsRevision(t *testing.T) {
	c := newShop(t)
	latest := func() rollout.Revision {
		all, err := records.ListCurrent(t.Context(), c.store)
		require.NoError(t, err)
		return all[slices.IndexFunc(all, func(s rollout.Status) bool { return s.Name == "shop" })].Target
	}
	usual, slow := latest().Timeout, restoreOf("")
	slow.Restore.Timeout = 2 * time.Hour
	require.ErrorContains(t, c.do(slow).err, "--timeout takes 1s to 1h")
	slow.Restore.Timeout = 40 * time.Minute
	c.succeed(slow)
	require.Equal(t, slow.Restore.Timeout, latest().Allowance())
	restored := latest().Number
	c.succeed(deploy(func(f *file) { f.Script = "next" }))
	require.Equal(t, usual, latest().Allowance())
	c.succeed(yes(plan.Intent{Verb: plan.Rollback, Revision: restored}))
	require.Equal(t, usual, latest().Allowance())
}

// lackingFiles returns a snapshot of db with the script "first", which had no space for that file.
func lackingFiles(c *cluster) snapshot {
	c.succeed(deploy(func(f *file) { f.Script = "first" }))
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	made := c.snapshots[len(c.snapshots)-1]
	for i, s := range made.definition.Services {
		made.definition.Services[i] = s.WithoutFiles()
	}
	require.True(c.t, slices.ContainsFunc(made.definition.Services, project.Service.LacksFiles))
	return made
}

// requireFetched checks the definition with which the last restore has loaded db.
func (c *cluster) requireFetched(image, script string) {
	c.t.Helper()
	db := c.fetches[len(c.fetches)-1].Services[0]
	require.Equal(c.t, image, decode(db).Image)
	require.Equal(c.t, []project.File{{Path: "project/init.sql", Data: []byte(script)}}, db.Files)
}

func TestFilesThatASnapshotLacksComeFromTheHistory(t *testing.T) {
	c := newShop(t)
	made := lackingFiles(c)
	c.succeed(deploy(func(f *file) { f.DB, f.Script = "2", "second" }))
	c.succeed(restoreOf(made.ID))
	c.requireFetched("1", "first")

	c.succeed(deploy(func(f *file) { f.DB, f.Script = "2", "second" }))
	at := slices.IndexFunc(made.definition.Services, project.Service.LacksFiles)
	made.definition.Services[at].Archive.Digest = "of a revision that has left the history"
	require.Contains(t, c.outputOf(restoreOf(made.ID)), "service db keeps its present files")
	c.requireFetched("1", "second")
}

func TestANewClusterNeedsNoFilesOfASnapshot(t *testing.T) {
	made, c := lackingFiles(newShop(t)), newCluster(t)
	c.addSnapshot(made, "lost", []int{1}, "db", transfer.ClusterTag+"old")
	c.rows = 100
	c.succeed(firstRestore(func(f *file) { f.DB, f.Script = "2", "second" }))
	c.requireFetched("1", "second")
	require.Equal(t, []int{1}, c.view().Rows)
}
