package session

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/restore"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestARehearsalOnlyReadsItsBackups(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Dir(root+rehearsal.File), 0o755))
	require.NoError(t, rehearsal.Mark{}.Save(root))
	r := &repository.Repository{Op: &operation.Operation{Node: operation.Node{Root: root}}}
	for _, args := range [][]string{{"init"}, {"unlock"}, {"cat", "config"}, {"backup", "--no-lock"}, {"forget", "--no-lock"}, {"tag"}, {"prune"}} {
		require.ErrorIs(t, r.RunOnce(t.Context(), repository.Run{Args: args}), rehearsal.ErrReadOnly, args)
	}
	s := &session{node: operation.Node{Root: root}}
	reply, isOff, err := s.inRehearsal(transfer.Request{Verb: transfer.BackUp, Names: []string{"db"}, Backup: transfer.Backup{By: transfer.ByDeploy}})
	require.NoError(t, err)
	require.True(t, isOff)
	require.Contains(t, reply.Skipped["db"], "rehearsal", "an upgrade can be rehearsed too")
}

func TestOnlyItsTrialReplacesTheDataOfAServiceThatTheNodeRuns(t *testing.T) {
	for assignment, want := range map[string]string{`{"services": [{"name": "db"}]}`: "rows=live", `{}`: "rows=friday"} {
		r, e, dir := backuptest.NewRepository(t)
		file := filepath.Join(e.Local.Root, project.AssignmentPath("shop"))
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, []byte(assignment), 0o600))
		arrivals, err := restore.Fetch(t.Context(), r, transfer.Request{Snapshot: "friday"}, nil)
		require.NoError(t, err)
		s := &session{local: e.Local, op: r.Op, arrivals: arrivals, fetched: []string{"db"}, recalled: map[string]state.Restore{}}
		require.NoError(t, s.stageForTrial(t.Context(), transfer.Request{Revision: 7, Document: "next"}))
		require.Equal(t, want, fsynctest.Files(t, dir))
		require.Contains(t, fsynctest.Files(t, filepath.Dir(dir)), "rows=live", "what is replaced is kept")
		record, err := state.Load(e.Local)
		require.NoError(t, err)
		require.Equal(t, state.Staged, record.Restores["db"].Phase)
		require.Equal(t, want == "rows=live", len(record.Restores["db"].Exchanges) == 1)
	}
}

func TestAnUndoNeedsWhatItsRestoreHasDisplaced(t *testing.T) {
	r, e, dir := backuptest.NewRepository(t)
	record, err := state.Load(e.Local)
	require.NoError(t, err)
	exchange := state.Exchange{Swap: state.Swap{Path: dir, Aside: dir + ".1.replaced"}}
	record.Restores["db"] = state.Restore{Phase: state.Kept, Revision: 7, Exchanges: []state.Exchange{exchange}, InUse: map[string][]string{"web": {dir + "-deleted"}}}
	require.NoError(t, record.Save(e.Local))
	s := &session{local: e.Local, op: r.Op, recalled: map[string]state.Restore{}}
	require.ErrorContains(t, s.recall(t.Context(), transfer.Request{Service: "db", Revision: 7}), "is gone")

	fsynctest.Write(t, exchange.Aside, "rows=earlier")
	require.ErrorContains(t, s.recall(t.Context(), transfer.Request{Service: "db", Revision: 6}), "has displaced no data")
	require.ErrorContains(t, s.recall(t.Context(), transfer.Request{Service: "db", Revision: 7, Names: []string{"web"}}), "--empty-volumes web")
	require.ErrorContains(t, s.recall(t.Context(), transfer.Request{Service: "web"}), "was deleted")
	require.NoError(t, s.recall(t.Context(), transfer.Request{Service: "db", Revision: 7}))
	require.Equal(t, exchange.Aside, s.recalled["db"].Exchanges[0].Staged)
}
