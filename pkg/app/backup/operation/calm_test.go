package operation_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/entrance"
)

func TestNoBackupWhileAnUpgradeHasClosedTheGroup(t *testing.T) {
	o := backuptest.NewRecorder(t).Operation(state.OperationJournal{})
	require.NoError(t, o.CheckCalm())
	require.Empty(t, o.Waiter(t.Context(), true))

	require.NoError(t, entrance.Write(o.Local, entrance.Closed))
	require.ErrorContains(t, o.CheckCalm(), "an upgrade of the group has not ended")
	require.EqualValues(t, "an upgrade", o.Waiter(t.Context(), true))
}
