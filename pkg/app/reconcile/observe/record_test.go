package observe

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

func TestThePlacesFromBeforeATransactionAreFoundOnTheNode(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, os.MkdirAll(l.Path(), 0o700))
	r, err := state.Load(l)
	require.NoError(t, err)
	r.Data["db"] = state.Data{Places: []spec.MountedPlace{{Target: "/data", Volume: "rows"}}}
	r.Transaction = state.Transaction{Step: state.Trying, Before: r.Past()}
	require.NoError(t, r.Save(l))
	facts, err := Places(t.Context(), l, nil)
	require.NoError(t, err)
	require.True(t, facts.Record.Transaction.Before.Data["db"].Has(spec.VolumeLocation("rows", "")))
}
