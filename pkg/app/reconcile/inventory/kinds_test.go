package inventory

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestThePathsOfTheSystemThatCanHaveDataAreNamed(t *testing.T) {
	dir, s := t.TempDir(), spec.Service{Service: &project.Service{Name: "web"}}
	want := []string{"/var/log", "/var/lib/docker/volumes/home/_data", "/run/media/disk"}
	for _, source := range append([]string{"/", "/proc", "/dev/dri", "/etc/timezone"}, want...) {
		s.Mounts = append(s.Mounts, spec.Mount{MountedPlace: spec.MountedPlace{Source: source, Path: dir, IsSystem: true}})
	}
	s.Mounts = append(s.Mounts,
		spec.Mount{MountedPlace: spec.MountedPlace{Source: "/etc/ssl", Path: dir, IsSystem: true, ReadOnly: true}},
		spec.Mount{MountedPlace: spec.MountedPlace{Source: "/run/docker.sock", Path: "/dev/null", IsSystem: true}},
		spec.Mount{MountedPlace: spec.MountedPlace{Source: "/srv/shop", Path: dir}})
	var names []string
	for _, d := range systemPlaces(&state.Facts{Request: spec.Request{Services: []spec.Service{s}}}) {
		names = append(names, d.Name)
	}
	require.Equal(t, want, names)
}

func TestAnExportIsMarkedAsOnTheNetwork(t *testing.T) {
	n := newNode(t)
	require.Empty(t, n.list()["kept"].Kind)
	for i := range n.volumes {
		n.volumes[i].Options = map[string]string{"type": "nfs"}
	}
	require.Equal(t, project.OnNetwork, n.list()["kept"].Kind)
}

func TestADetailedListOfAllGroupsHasWhatTheListOfOneHas(t *testing.T) {
	n := newNode(t)
	for i := range n.volumes {
		n.volumes[i].Options = map[string]string{"type": "nfs"}
	}
	list := func(r project.InventoryRequest) []project.Stored {
		all, err := List(t.Context(), n, n.l.Root, r)
		require.NoError(t, err)
		return all
	}
	own := list(project.InventoryRequest{Group: "shop"})
	require.Equal(t, own, list(project.InventoryRequest{IsDetailed: true}))
	require.NotEqual(t, own, list(project.InventoryRequest{}))
}
