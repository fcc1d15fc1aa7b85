package health

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestACrashIsNotBlamedOnThePort(t *testing.T) {
	ports, routes := []state.Listener{{Port: 80}}, []project.Route{{Port: 80}}
	require.Contains(t, Sentence(ServesRoutes(&state.Container{}, ports, routes)), "x-corebox.https has to name a port")
	crashed := ServesRoutes(&state.Container{Restarts: 2}, ports, routes)
	require.Contains(t, crashed.Problem, "has crashed")
	require.Empty(t, crashed.Detail)
}
