package updatectl

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatusExplainsTheState(t *testing.T) {
	const manual = `{"state": "unconfigured", "manual": true, "reason": "why"}`
	require.Regexp(t, "state +manual: why", converse(t, "status", manual))
	require.Contains(t, converse(t, "status -o json", manual), `"state":"unconfigured"`)
	const trial = `{"state": "trial", "reason": "check db: refused", "until": "2030-06-01T00:00:00Z"}`
	require.Regexp(t, `trial: check db: refused\sfalls back .*2030`, converse(t, "status", trial))
}
