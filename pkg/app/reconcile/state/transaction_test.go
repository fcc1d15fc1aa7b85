package state

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAnOpenTransactionLeavesWhatABootOfAnEarlierReleaseDeletes(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, os.MkdirAll(l.Path(), 0o700))
	for _, step := range []TransactionStep{Closing, Trying, RollingBack, Undone} {
		r, err := Load(l)
		require.NoError(t, err)
		require.Empty(t, r.Settled)
		r.Transaction.Step = step
		require.NoError(t, r.Save(l))
		var earlier struct{ Settled map[string]json.RawMessage }
		require.NoError(t, Read(l, project.StateFile, &earlier))
		require.Equal(t, step != Undone, len(earlier.Settled) == 1, step)
	}
}
