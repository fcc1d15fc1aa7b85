package census

import (
	"os"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyAnExitSinceTheNodeGotTheLockIsFinal(t *testing.T) {
	node := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	worker := project.Service{Name: "worker", Lock: &project.Lock{Name: "shop-worker"}}
	exitedAt := func(when time.Time) []condition.Finding {
		return WantOf(node, worker, NewMounts()).Compare(condition.Facts{Containers: []container.InspectResponse{{
			Config: &container.Config{Labels: map[string]string{project.GroupLabel: "shop", condition.ServiceLabel: "worker"}},
			State:  &container.State{Status: container.StateExited, ExitCode: 143, FinishedAt: when.Format(time.RFC3339Nano)},
		}}})
	}
	require.Empty(t, exitedAt(time.Now()), "on a standby")

	require.NoError(t, os.MkdirAll(node.Root+lockfile.RunDir, 0o700))
	require.NoError(t, os.WriteFile(node.Root+lockfile.HeldFile("shop-worker"), nil, 0o600))
	for since, isFinal := range map[time.Duration]bool{-time.Hour: false, time.Second: true} {
		findings := exitedAt(time.Now().Add(since))
		require.Len(t, findings, 1)
		require.Equal(t, isFinal, findings[0].Final, since)
	}
}
