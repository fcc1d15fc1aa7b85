package operation_test

import (
	"os"
	"testing"
	"testing/synctest"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestCleanUpMakesTheDataWholeBeforeAnythingStarts(t *testing.T) {
	r := backuptest.NewRecorder(t)
	r.Runs("db-1", "db", r.Swap().Path)
	r.Runs("web-1", "web", t.TempDir())
	r.Containers = append(r.Containers, container.Summary{ID: "restic", State: container.StateExited, Labels: map[string]string{operation.Label: r.Local.Group}})
	require.NoError(t, r.Local.SetHold(project.Hold{Services: []string{"db"}}))
	n := r.Operation(state.OperationJournal{Staging: []string{r.Dir + "/staging"}, Swaps: []state.Swap{r.Swap()}}).Node

	r.Failing = "remove"
	require.ErrorContains(t, n.CleanUp(t.Context(), r.Local.Group), "cannot remove service db")
	r.HasOldData()

	require.True(t, r.Local.Hold().Has("db"))

	r.Failing = ""
	for range 2 {
		require.NoError(t, n.CleanUp(t.Context(), r.Local.Group))
	}
	require.Equal(t, []string{"remove restic: old data, held [db]", "remove db-1: old data, held [db]"}, r.Calls)
	require.Equal(t, "aside/rows=old data/rows=new", fsynctest.Files(t, r.Dir))
	require.NoFileExists(t, r.Local.Path(project.JournalFile))
}

func TestCleanUpErasesNothingThatIsStillNeeded(t *testing.T) {
	r := backuptest.NewRecorder(t)
	blocked := r.Swap()
	blocked.Aside = r.Dir + "/staging/unused"
	o := r.Operation(state.OperationJournal{Staging: []string{r.Dir + "/staging"}, Swaps: []state.Swap{blocked}})
	require.ErrorContains(t, o.CleanUp(t.Context()), "cannot replace")
	r.HasOldData()

	require.NoError(t, os.WriteFile(r.Local.Path(project.JournalFile), []byte("{"), 0o600))
	require.ErrorContains(t, o.CleanUp(t.Context()), "cannot read")
	r.HasOldData()
}

func TestAMoveKeepsItsHold(t *testing.T) {
	r := backuptest.NewRecorder(t)
	require.NoError(t, r.Local.SetHold(project.Hold{Services: []string{"db"}, Move: "1"}))
	require.NoError(t, r.Operation(state.OperationJournal{}).CleanUp(t.Context()))
	require.True(t, r.Local.Hold().Has("db"))
}

func TestCleanUpFollowsNoLinkOutOfAMountPoint(t *testing.T) {
	r, disk := backuptest.NewRecorder(t), t.TempDir()
	require.NoError(t, os.Symlink(r.Dir, disk+"/lost+found"))
	require.NoError(t, r.Operation(state.OperationJournal{Staging: []string{disk + "/lost+found/staging"}}).CleanUp(t.Context()))
	r.HasOldData()
}

func TestWhatABackupGivesWayTo(t *testing.T) {
	local := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, os.MkdirAll(local.Path(), 0o700))
	o := &operation.Operation{Node: operation.Node{Docker: backuptest.SilentCli{}}, Local: local}
	synctest.Test(t, func(t *testing.T) {
		unlock, err := o.Node.Host(local).Lock(t.Context(), project.DataLock)
		require.NoError(t, err)
		require.Empty(t, o.Waiter(t.Context(), true))
		done := make(chan error)
		go func() {
			unlock, err := o.Node.LockData(t.Context(), local)
			if err == nil {
				unlock()
			}
			done <- err
		}()
		synctest.Wait()
		require.Equal(t, operation.GaveWay("another command"), o.Waiter(t.Context(), true))
		require.Empty(t, o.Waiter(t.Context(), false), "somebody waits for that backup too")
		unlock()
		require.NoError(t, <-done)
		require.Empty(t, o.Waiter(t.Context(), true))

		unlock, err = o.Node.Host(local).Lock(t.Context(), operation.RestoreLock)
		require.NoError(t, err)
		defer unlock()
		require.Equal(t, operation.GaveWay("a restore"), o.Waiter(t.Context(), false))
	})
}
