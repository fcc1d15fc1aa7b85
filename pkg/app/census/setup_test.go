package census

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhichServiceMayExitWithoutSayingSo(t *testing.T) {
	mayExit := func(definition string, code int, after time.Duration) bool {
		var s project.Service
		require.NoError(t, json.Unmarshal([]byte(definition), &s.Definition))
		began := time.Unix(1e9, 0)
		state := &container.State{Status: container.StateExited, ExitCode: code, StartedAt: began.Format(time.RFC3339), FinishedAt: began.Add(after).Format(time.RFC3339)}
		return WantOf(projectdir.Local{Root: t.TempDir()}, s, NewMounts()).HasDoneItsWork(container.InspectResponse{State: state, Config: &container.Config{}})
	}
	require.True(t, mayExit(`{}`, 0, time.Minute))
	require.False(t, mayExit(`{}`, 1, time.Minute))
	require.False(t, mayExit(`{}`, 0, time.Hour))
	for _, server := range []string{`{"restart": "always"}`, `{"ports": [{}]}`, `{"expose": ["80"]}`, `{"healthcheck": {}}`, `{"deploy": {"restart_policy": {}}}`} {
		require.False(t, mayExit(server, 0, time.Minute), server)
	}
}
