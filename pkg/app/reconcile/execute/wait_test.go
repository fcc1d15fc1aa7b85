package execute

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

func TestACheckThatIsCutKeepsTheCause(t *testing.T) {
	cause, cut := condition.Finding{Problem: "has not opened its port 80"}, unchecked(io.ErrClosedPipe)
	await := func(findings ...condition.Finding) condition.Finding {
		next := func() bool {
			findings = findings[1:]
			return len(findings) > 0
		}
		r := run{status: new(state.Status)}
		return r.await(t.Context(), next, func(state.Status) condition.Finding { return findings[0] })
	}
	require.Equal(t, cause, await(cut, cause, cut))
	require.Equal(t, cut, await(cut))
}
