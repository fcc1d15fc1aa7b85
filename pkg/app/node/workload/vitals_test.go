package workload

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhichExitIsDueToMemory(t *testing.T) {
	require.Equal(t, outOfMemory, causeOfExit("137", -time.Second))
	require.Equal(t, "exit code 137", causeOfExit("137", time.Second))
	require.Equal(t, outOfMemory, causeOfExit("1", time.Second))
	require.Equal(t, "exit code 1", causeOfExit("1", time.Minute))
}

func TestVitalsDuringADeploy(t *testing.T) {
	n, deploy := Node{Root: local.Root(t.TempDir())}, pendingDeploy{began: time.Unix(10, 0), changesService: true}
	ran := func(from, to int64, code int) condition.Facts {
		state := &container.State{Status: container.StateExited, ExitCode: code}
		state.StartedAt, state.FinishedAt = time.Unix(from, 0).Format(time.RFC3339), time.Unix(to, 0).Format(time.RFC3339)
		config := &container.Config{Labels: map[string]string{condition.NumberLabel: "1"}}
		return condition.Facts{Containers: []container.InspectResponse{{Name: "/one", State: state, Config: config}}}
	}
	migration := condition.Want{Scale: 1, Once: true, MayEnd: true}
	web, stopped := condition.Want{Scale: 1}, condition.Want{Scale: 1, Stopped: []string{"1"}}
	for name, test := range map[string]struct {
		got  project.Vitals
		want project.State
	}{
		"a first migration":           {n.vitalsOf(migration, condition.Facts{}, deploy), project.Starting},
		"the last deploy's migration": {n.vitalsOf(migration, ran(1, 2, 0), deploy), project.Starting},
		"this deploy's migration":     {n.vitalsOf(migration, ran(11, 12, 0), deploy), project.Completed},
		"a pruned migration":          {n.vitalsOf(migration, condition.Facts{}, pendingDeploy{changesService: true}), project.Completed},
		"a replaced container":        {n.vitalsOf(web, ran(1, 12, 143), deploy), project.Starting},
		"a restarted dependent":       {n.vitalsOf(stopped, ran(1, 12, 143), pendingDeploy{began: deploy.began}), project.Starting},
		"a stop before the deploy":    {n.vitalsOf(stopped, ran(1, 2, 143), deploy), project.Failing},
		"a successor's crash":         {n.vitalsOf(web, ran(11, 12, 1), deploy), project.Failing},
	} {
		require.Equal(t, test.want, test.got.State, name)
	}
}

func TestOnlyAPredecessorThatListensCoversAHandover(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { require.NoError(t, listener.Close()) }()
	address := netip.MustParseAddrPort(listener.Addr().String())
	const closed = 0 // no program can listen on it
	covers := func(started int64, port uint16, scale int) bool {
		c := container.InspectResponse{
			Config: &container.Config{},
			State:  &container.State{Status: container.StateRunning, StartedAt: time.Unix(started, 0).Format(time.RFC3339)},
			NetworkSettings: &container.NetworkSettings{
				Ports:    network.PortMap{network.MustParsePort(fmt.Sprint(port)): nil},
				Networks: map[string]*network.EndpointSettings{"default": {IPAddress: address.Addr()}},
			},
		}
		facts := condition.Facts{Containers: []container.InspectResponse{c}}
		return pendingDeploy{began: time.Unix(10, 0)}.isCovered(t.Context(), condition.Want{Scale: scale}, facts, []project.Route{{Port: closed}})
	}
	require.True(t, covers(1, address.Port(), 1))
	require.False(t, covers(1, closed, 1), "its listener has died")
	require.False(t, covers(1, address.Port(), 2), "a replica is missing")
	require.False(t, covers(11, address.Port(), 1), "a successor on the wrong port")
}

func TestAContainerThatHasNotRunHasNoLogToSee(t *testing.T) {
	for _, problem := range []string{project.CannotStart, "has not started"} {
		dead := Comparison{Findings: []condition.Finding{{Container: "web", Kind: condition.Missing, Problem: problem}}}.Dead()
		require.Contains(t, dead[0].Error(), problem)
		require.NotContains(t, dead[0].Error(), "logs")
	}
}
