package box

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/flags"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"
)

func TestAnEngineThatStartsLateHasBuildKit(t *testing.T) {
	var started atomic.Bool
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !started.Load() {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Builder-Version", "2")
	}))
	defer engine.Close()
	api, err := client.New(client.WithHost("tcp://" + engine.Listener.Addr().String()))
	require.NoError(t, err)
	docker, err := command.NewDockerCli(command.WithAPIClient(api))
	require.NoError(t, err)
	require.NoError(t, docker.Initialize(&flags.ClientOptions{Context: command.DefaultContextName}))
	require.False(t, hasBuildKit(docker))
	started.Store(true)
	require.True(t, hasBuildKit(docker))
}
