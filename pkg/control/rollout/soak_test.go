package rollout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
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

func TestANodeWithAProblemIsTheLastChoiceAsACanary(t *testing.T) {
	p := pace{Canary: project.Amount{Number: 2}, size: 3}
	due := []target{{name: "a", isDue: true, hasProblem: true}, {name: "b", isDue: true, hasProblem: true}, {name: "c", isDue: true}}
	require.Equal(t, []string{"c", "a"}, p.chooseBatch(due).Nodes)
}

func TestATurnThatWaitsForItsPermitIsInTheStatus(t *testing.T) {
	f := newFleet(t, 1)
	for _, command := range []string{"set v1", "ok a", "set v2", "ok a"} {
		f.do(command)
	}
	f.Nodes[0].Progress.Held["v"] = project.AssignmentRef{Document: "older"}
	reboot := permit.Facts{}.With(permit.Request{Purpose: permit.Reboot}.Disruption("a"))
	for _, age := range []time.Duration{0, permit.LongWait} {
		known := stage.Known{Permit: func() permit.Facts { return reboot }, RolloutAges: map[string]time.Duration{"v": age}}
		step, _, due := f.NextKnowing(known)
		require.True(t, due)
		require.Equal(t, Wait{Node: "a", Reason: "for the reboot of a", IsLong: age > 0}, step.Rollout.Wait)
		f.Rollouts["v"] = step.Rollout
	}
	require.Contains(t, f.Status("v").Summary(), "a waits for the reboot of a")
}
