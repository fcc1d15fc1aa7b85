package observe

import (
	"context"
	"fmt"
	"testing"

	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/census"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

// A countingEngine has one container for each service, whose ID is the service's name.
type countingEngine struct {
	client.APIClient
	states    map[string]container.ContainerState
	inspected []string
}

func (e *countingEngine) ContainerList(context.Context, client.ContainerListOptions) (list client.ContainerListResult, _ error) {
	for id, state := range e.states {
		list.Items = append(list.Items, container.Summary{ID: id, Names: []string{"/" + id}, State: state})
	}
	return list, nil
}

func (e *countingEngine) ContainerInspect(_ context.Context, id string, _ client.ContainerInspectOptions) (found client.ContainerInspectResult, _ error) {
	e.inspected = append(e.inspected, id)
	found.Container = container.InspectResponse{
		ID: id, Name: "/" + id, State: &container.State{Status: e.states[id]},
		Config: &container.Config{Labels: map[string]string{api.ServiceLabel: id}}, HostConfig: &container.HostConfig{}, NetworkSettings: &container.NetworkSettings{},
	}
	return found, nil
}

func (*countingEngine) VolumeList(context.Context, client.VolumeListOptions) (none client.VolumeListResult, _ error) {
	return none, nil
}

func TestALookWithAFocusInspectsWhatHasChanged(t *testing.T) {
	boxd := &countingEngine{states: map[string]container.ContainerState{}}
	for i := range 30 {
		boxd.states[fmt.Sprint("s", i)] = container.StateRunning
	}
	observer := Observer{Local: projectdir.Local{Root: t.TempDir(), Group: "shop"}, Engine: boxd, Last: new(census.Inspections)}
	look := func(focus string) []string {
		boxd.inspected = nil
		status, err := observer.Status(t.Context(), spec.Request{Focus: focus})
		require.NoError(t, err)
		require.Len(t, status.Containers, len(boxd.states))
		for _, c := range status.Engine.Containers {
			require.Equal(t, boxd.states[c.ID], c.State.Status)
		}
		return boxd.inspected
	}
	require.Len(t, look("s1"), 30)
	require.Equal(t, []string{"s1"}, look("s1"))
	boxd.states["s2"], boxd.states["new"] = container.StateExited, container.StateCreated
	delete(boxd.states, "s3")
	require.ElementsMatch(t, []string{"s1", "s2", "new"}, look("s1"))
	require.Len(t, look(""), 30)
}
