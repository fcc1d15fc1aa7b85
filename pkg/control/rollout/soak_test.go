package rollout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/stage"
)

func TestTheStatusHasTheTimeThatIsLeftOfASoak(t *testing.T) {
	f := newFleet(t, 2)
	for _, command := range []string{"set v1", "ok a b", "set v2 canary=1 soak=24h"} {
		f.do(command)
	}
	_, err := f.Rollouts["v"].Promoted()
	require.ErrorContains(t, err, "do not have the revision yet")
	f.do("ok a")
	f.do("pass 1h")
	require.Contains(t, f.Status("v").Summary(), "must stay healthy for 24h0m0s, 23h0m0s left")

	f.do("sick a")
	_, err = f.Rollouts["v"].Promoted()
	require.ErrorContains(t, err, "a has a problem")
	f.do("heal a")
	require.Contains(t, f.Status("v").Summary(), ", 24h0m0s left")
}

func TestTheSoakOfAConfigEndsOnFreshChecks(t *testing.T) {
	f := newFleet(t, 2)
	for _, command := range []string{"set v1", "ok a b", "set v2 canary=1 soak=10s", "ok a"} {
		f.do(command)
	}
	next := func(checks stage.Checks, age time.Duration) (Step, bool) {
		step, _, due := f.NextKnowing(stage.Known{Checks: map[string]stage.Checks{"v": checks}, RolloutAges: map[string]time.Duration{"v": age}})
		return step, due
	}
	step, _ := next(stage.Unreported, time.Hour)
	require.True(t, step.Rollout.Batch.Closes)
	f.Rollouts["v"] = step.Rollout
	_, ends := next(stage.Checking, time.Hour)
	require.False(t, ends)
	_, ends = next(stage.Unreported, time.Minute)
	require.False(t, ends)
	step, _ = next(stage.Checked, 0)
	require.Equal(t, []string{"b"}, step.Rollout.Batch.Nodes)
}
