package inventory

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/volume"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

// A node is an engine with a real disk, and the project shop.
type node struct {
	client.APIClient
	t          *testing.T
	l          projectdir.Local
	volumes    []volume.Volume
	containers []container.Summary
	layer      int64 // what each container has written to itself
}

func (n *node) VolumeList(context.Context, client.VolumeListOptions) (client.VolumeListResult, error) {
	return client.VolumeListResult{Items: n.volumes}, nil
}

func (n *node) ContainerList(context.Context, client.ContainerListOptions) (client.ContainerListResult, error) {
	return client.ContainerListResult{Items: n.containers}, nil
}

func (n *node) ContainerInspect(context.Context, string, client.ContainerInspectOptions) (client.ContainerInspectResult, error) {
	return client.ContainerInspectResult{Container: container.InspectResponse{SizeRw: &n.layer}}, nil
}

func (n *node) VolumeRemove(_ context.Context, name string, _ client.VolumeRemoveOptions) (client.VolumeRemoveResult, error) {
	n.volumes = slices.DeleteFunc(n.volumes, func(v volume.Volume) bool { return v.Name == name })
	return client.VolumeRemoveResult{}, os.RemoveAll(n.path(name))
}

func (n *node) path(name string) string { return filepath.Join(n.l.Root, "volumes", name) }

// newNode has data in each kind of place. The service db is assigned and has no container, and the service old is gone.
func newNode(t *testing.T) *node {
	n := &node{t: t, l: projectdir.Local{Root: observe.RealPath(t.TempDir()), Group: "shop"}}
	for name, owner := range map[string]string{"declared": "shop", "kept": "shop", "borrowed": "shop", "left": "shop", "foreign": "blog"} {
		fsynctest.Write(t, n.path(name), "rows")
		n.volumes = append(n.volumes, volume.Volume{Name: name, Mountpoint: n.path(name), Labels: map[string]string{projectLabel: owner}})
	}
	n.containers = []container.Summary{{Mounts: []container.MountPoint{{Name: "borrowed"}, {Source: "/"}}}}
	fsynctest.Write(t, n.l.Path(project.FilesDir), "project/used/rows project/dropped/rows")
	fsynctest.Write(t, n.l.Root, "srv/rows volumes/kept.1.replaced/rows volumes/left.1.replaced/rows")

	db := project.Service{Name: "db", Resources: project.Resources{"volumes": {"key": spec.Encode(spec.Resource{Name: "declared"})}}}
	db.Definition = project.Definition{"volumes": spec.Encode([]spec.VolumeEntry{{Type: "bind", Source: spec.FilesPrefix + "project/used", Target: "/used"}})}
	require.NoError(t, n.l.StoreDefinition("part", project.Pack(spec.Encode(db)), nil))
	assignment := filepath.Join(n.l.Root, project.AssignmentPath("shop"))
	require.NoError(t, os.MkdirAll(filepath.Dir(assignment), 0o700))
	require.NoError(t, os.WriteFile(assignment, []byte(`{"services": [{"name": "db", "part": "part"}]}`), 0o600))
	record := n.record()
	record.Data["db"] = state.Data{Places: []spec.MountedPlace{{Volume: "kept", Target: "/data"}}, Writable: []string{"project/used", "project/dropped"}}
	record.Data["old"] = state.Data{Places: []spec.MountedPlace{{Volume: "left"}, {Volume: "foreign"}, {Source: n.l.Root + "/srv"}}}
	require.NoError(t, record.Save(n.l))
	return n
}

func (n *node) record() state.Record {
	record, err := state.Load(n.l)
	require.NoError(n.t, err)
	return record
}

// list returns the data by the last element of its path.
func (n *node) list() map[string]project.Stored {
	all, err := List(n.t.Context(), n, n.l.Root, project.InventoryRequest{Group: "shop"})
	require.NoError(n.t, err)
	byName := map[string]project.Stored{}
	for _, one := range all {
		byName[filepath.Base(one.Path)] = one
	}
	return byName
}

func TestOnlyWhatNothingUsesIsALeftover(t *testing.T) {
	kinds := map[string]string{}
	for name, one := range newNode(t).list() {
		var words []string
		for word, applies := range map[string]bool{"leftover": one.Leftover, "external": one.External, "displaced": one.Displaced} {
			if applies {
				words = append(words, word)
			}
		}
		slices.Sort(words)
		kinds[name] = strings.Join(words, " ")
	}
	require.Equal(t, map[string]string{
		"declared": "", "kept": "", "borrowed": "", "used": "",
		"left": "leftover", "dropped": "leftover", "left.1.replaced": "leftover", "kept.1.replaced": "displaced leftover",
		"foreign": "external leftover", "srv": "external leftover",
	}, kinds)
}

func TestADeletionTakesOnlyTheNamedLeftovers(t *testing.T) {
	n := newNode(t)
	before := n.list()
	for _, name := range []string{"declared", "kept", "borrowed", "used", "foreign", "srv"} {
		require.ErrorContains(t, Delete(t.Context(), n, n.l, []string{before["left"].Path, before[name].Path}), "nothing was deleted", name)
	}
	for _, file := range []string{project.HoldFile, project.JournalFile} {
		fsynctest.Write(t, n.l.Path(), file)
		require.ErrorContains(t, Delete(t.Context(), n, n.l, []string{before["left"].Path}), "under way")
		require.NoError(t, os.Remove(n.l.Path(file)))
	}
	require.Equal(t, before, n.list())

	require.NoError(t, Delete(t.Context(), n, n.l, []string{before["left"].Path, before["dropped"].Path}))
	require.NoDirExists(t, before["left"].Path)
	require.NoDirExists(t, before["dropped"].Path)
	for _, name := range []string{"declared", "kept", "used", "left.1.replaced", "kept.1.replaced", "foreign", "srv"} {
		require.FileExists(t, before[name].Path+"/rows")
	}
	require.Len(t, n.record().Data["old"].Places, 2, "a service that comes back must not take the volume for lost")
	require.Len(t, n.record().Data["db"].Places, 1)
}

func TestNothingIsALeftoverWhileAProjectCannotBeRead(t *testing.T) {
	n := newNode(t)
	fsynctest.Write(t, projectdir.Local{Root: n.l.Root, Group: "blog"}.Path(), "places.db={")
	require.ErrorContains(t, Delete(t.Context(), n, n.l, []string{n.path("left")}), "cannot read")
	require.DirExists(t, n.path("left"))
}

func TestAnEmptyVolumeBesideAFullContainerIsMarked(t *testing.T) {
	n := newNode(t)
	n.containers[0].Labels = map[string]string{project.GroupLabel: "shop", condition.ServiceLabel: "db"}
	n.layer = 2 << 20
	require.Zero(t, n.list()["kept"].Stray)
	require.Equal(t, []string{"the volume kept"}, n.list()["kept"].DataNames)
	require.NoError(t, os.Remove(n.path("kept")+"/rows"))
	require.EqualValues(t, n.layer, n.list()["kept"].Stray)
	n.layer = 4096
	require.Zero(t, n.list()["kept"].Stray)
}

func TestOnlyOwnLeftoversCanBeDeleted(t *testing.T) {
	s := survey{items: []item{
		{Stored: project.Stored{Group: "shop", Path: "/left", Leftover: true}},
		{Stored: project.Stored{Group: "shop", Path: "/used"}},
		{Stored: project.Stored{Group: "shop", Path: "/external", Leftover: true, External: true}},
		{Stored: project.Stored{Group: "blog", Path: "/other", Leftover: true}},
	}}
	chosen, err := s.choose("shop", []string{"/left"})
	require.NoError(t, err)
	require.Equal(t, s.items[:1], chosen)
	for _, name := range []string{"/used", "/external", "/other", "/left/..", ""} {
		_, err := s.choose("shop", []string{"/left", name})
		require.ErrorContains(t, err, "nothing was deleted", name)
	}
}
