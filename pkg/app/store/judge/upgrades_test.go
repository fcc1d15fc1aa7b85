package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

func TestACrashLoopNamesTheUpgradeThatItFollows(t *testing.T) {
	deployed := time.Date(2027, 1, 4, 3, 0, 0, 0, time.UTC)
	textOf := func(cause, note string, after time.Duration) string {
		g := rollout.Status{Name: "shop"}
		g.Phase, g.Target = rollout.Done, rollout.Revision{Number: 4, Time: deployed, Note: note}
		g.History.Earlier = map[int]rollout.Phase{1: rollout.Done, 2: rollout.Done, 3: rollout.Reverted}
		f := aboutInstance("web", "n1", cause)
		f.Application = "shop"
		return WithUpgrades([]finding.Finding{f}, []rollout.Status{g}, deployed.Add(after))[0].Text(advice.Words{})
	}
	const want = "the upgrade to revision 4 at 2027-01-04 03:00:00 UTC may be the cause, and 'appctl rollback -p shop 2' goes back"
	require.Contains(t, textOf("keeps restarting", "", time.Hour), want)
	require.NotContains(t, textOf("keeps restarting", "", 25*time.Hour), "upgrade")
	require.NotContains(t, textOf("keeps restarting", "rollback to 1", time.Hour), "upgrade")
	require.NotContains(t, textOf("is paused", "", time.Hour), "upgrade")
}
