//go:build !client

package helper

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

func TestAWayBackThatEndsLateLeavesItsSentence(t *testing.T) {
	e := &engine.Engine{}
	e.Local = projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, os.MkdirAll(e.Local.Path(), 0o700))
	end := func(from state.TransactionStep, way state.WayBack) string {
		record, err := e.Load()
		require.NoError(t, err)
		record.Transaction = state.Transaction{Step: state.Undone, WayBack: way}
		require.NoError(t, e.Save(record))
		noteLateOutcome(e, state.Transaction{Step: from})
		return entrance.LateOutcome(e.Local, time.Now())
	}
	unknown := state.WayBack{Unknown: state.FilesOf([]string{"/srv/in/report"})}
	require.Empty(t, end(state.Trying, state.WayBack{}), "all is back")
	require.Empty(t, end(state.Undone, unknown), "it had ended before")
	require.Contains(t, end(state.Trying, unknown), `cannot tell who has changed "/srv/in/report"`)
}
