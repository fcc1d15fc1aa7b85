package operation_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestCleanUpCancelsOnlyAStagedRestore(t *testing.T) {
	for before, after := range map[state.Phase]state.Phase{state.Staged: state.Cancelled, state.Installed: state.Installed} {
		r := backuptest.NewRecorder(t)
		record, err := state.Load(r.Local)
		require.NoError(t, err)
		record.Restores = map[string]state.Restore{"db": {Phase: before}}
		require.NoError(t, record.Save(r.Local))
		require.NoError(t, r.Operation(state.OperationJournal{}).CleanUp(t.Context()))
		record, err = state.Load(r.Local)
		require.NoError(t, err)
		require.Equal(t, after, record.Restores["db"].Phase)
		require.Equal(t, before == state.Staged, observe.Exists(r.Local.Path(project.TurnLock)), "it waits for a turn only if it has work")
	}
}

func TestCleanUpEndsTheHoldOfARestore(t *testing.T) {
	r := backuptest.NewRecorder(t)
	require.NoError(t, r.Local.SetHold(project.Hold{Services: []string{"db"}}))
	require.NoError(t, r.Operation(state.OperationJournal{}).CleanUp(t.Context()))
	require.False(t, r.Local.Hold().Has("db"))
}
