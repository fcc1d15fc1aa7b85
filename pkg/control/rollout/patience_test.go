package rollout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyItsOwnRolloutGetsARevisionsPatience(t *testing.T) {
	w := newWorld(t, 1)
	w.set("g", "A", "", 1)
	w.Groups["g"].Revisions[0].Patience = time.Hour
	for w.step() {
	}
	require.Equal(t, time.Hour, w.Nodes[0].Progress.Turn.Timeout)

	r := w.Rollouts["g"]
	r.Stable, r.Phase = r.Target, Reverting
	require.Equal(t, time.Minute, r.timeout())
}
