package provision

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestACrashLoopEndsATrialWithItsOutput(t *testing.T) {
	n := groupNode(t, "")
	restarts := 0
	n.Output = func(command ...string) (string, error) {
		if command[0] == "journalctl" {
			require.Contains(t, command, "_SYSTEMD_UNIT=a.service")
			require.True(t, n.exists(units+"a.service"), "after the revert, the last lines are those of the earlier config")
			return strings.Repeat(strings.Repeat("0f", 32)+"\nstarting\nunknown option\n", 5), nil
		}
		restarts += 2
		return fmt.Sprintf("Id=a.service\nLoadState=loaded\nActiveState=activating\nSubState=start\nNRestarts=%d\n", restarts), nil
	}
	trial := trialOf("web", service)
	trial.Timeout = time.Hour
	err := n.TryGroups(t.Context(), trial)
	require.ErrorContains(t, err, "a.service keeps restarting (6 times)")
	require.NotContains(t, err.Error(), "unknown option", "everybody can read the reason")
	output, _ := ReadLastOutput(n.Root, "web")
	require.Equal(t, LastOutput{Digest: trial.Documents[0].Digest, Unit: "a.service", Text: "starting\nunknown option"}, output)

	n.Output = nil
	require.NoError(t, n.setGroups("web", oneFile("/etc/a", "a")))
	_, exists := ReadLastOutput(n.Root, "web")
	require.False(t, exists)
}

func TestWhichRestartsCount(t *testing.T) {
	starting, running := unit{name: "db", state: "activating", sub: "start"}, unit{name: "db", state: "active"}
	endsAt := func(other unit, counts ...int) int {
		from := restartCounts{}
		return slices.IndexFunc(counts, func(count int) bool { return from.crashLoop([]unit{other, {name: "web", restarts: count}}) != nil })
	}
	require.Equal(t, 2, endsAt(running, 0, 4, 5))
	require.Equal(t, -1, endsAt(running, 97, 98), "the restarts before the trial")
	require.Equal(t, 2, endsAt(running, 97, 0, 5))
	require.Equal(t, -1, endsAt(starting, 0, 5, 50), "it may need the other unit")
}

func TestLastRunKeepsTheErrorBeforeAUsageText(t *testing.T) {
	run := "unknown option\n"
	for i := range 30 {
		run += fmt.Sprintln("option", i)
	}
	lines := strings.Split(lastRun(run+run), "\n")
	require.Len(t, lines, maxOutputLines)
	require.Equal(t, "unknown option", lines[0])
	require.Equal(t, "option 29", lines[len(lines)-1])
}
