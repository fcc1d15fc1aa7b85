package workload

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

func TestOnlyACrashOfAChangedUnitFailsASoak(t *testing.T) {
	n := Node{Root: local.Root(t.TempDir())}
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(n.Root.Path(name)), 0o700))
		require.NoError(t, os.WriteFile(n.Root.Path(name), []byte(text), 0o700))
	}
	t.Setenv("PATH", n.Root.Path("/bin"))
	write(trialFile, `{"id": "turn", "units": ["a.service"]}`)
	require.NoError(t, n.BeginSoak("turn", "web", "digest", time.Now()))

	var journal string
	var runs int
	state := "running"
	// after returns the crashes once a run of a unit has ended with these messages.
	after := func(unit string, messages ...string) (causes []string) {
		runs++
		for _, message := range messages {
			journal += fmt.Sprintf(`{"MESSAGE_ID": %q, "UNIT": %q, "INVOCATION_ID": "%d", "UNIT_RESULT": "signal", "__REALTIME_TIMESTAMP": "1"}`, message, unit, runs)
		}
		write("/bin/journalctl", "#!/bin/sh\necho '"+journal+"'\n")
		write("/bin/systemctl", fmt.Sprintf("#!/bin/sh\necho 'Id=a.service\nInvocationID=%d\nSubState=%s'\n", runs+1, state))
		crashes, err := n.Crashes(t.Context(), n.Soaks()[0])
		require.NoError(t, err)
		for _, f := range crashes {
			causes = append(causes, f.Application+" "+f.Name+" "+f.Cause)
		}
		return causes
	}
	require.Empty(t, after("a.service", messageFailed), "somebody has restarted it, and it fails when it is stopped")
	require.Empty(t, after("a.service", messageRestart), "it has ended without a fault")
	require.Empty(t, after("b.service", messageFailed, messageRestart), "the turn has not changed that unit")
	want := []string{"web a.service has crashed (signal) while the node is a canary"}
	require.Equal(t, want, after("a.service", messageFailed, messageRestart))
	journal = ""
	require.Equal(t, want, after("a.service"), "a crash counts although the unit runs again")

	require.NoError(t, n.BeginSoak("turn", "web", "next", time.Now()))
	require.Empty(t, after("a.service"), "the next revision begins anew")
	journal = fmt.Sprintf(`{"MESSAGE_ID": %q, "UNIT": "a.service", "INVOCATION_ID": "%d", "UNIT_RESULT": "signal", "__REALTIME_TIMESTAMP": "1"}`, messageFailed, runs+1)
	runs, state = runs-1, "auto-restart"
	require.Equal(t, want, after("a.service"), "it waits for a long RestartSec=")
	require.NoError(t, n.EndSoak("web"))
	require.Empty(t, n.Soaks())
}
