package inventory

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/volume"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestWhatAServiceMayHaveCreatedThroughTheSocketIsNamed(t *testing.T) {
	n := newNode(t)
	for _, name := range []string{"cloud_files", strings.Repeat("a", 64)} {
		fsynctest.Write(t, n.path(name), "photo")
		n.volumes = append(n.volumes, volume.Volume{Name: name, Mountpoint: n.path(name)})
	}
	n.containers = []container.Summary{
		{Names: []string{"/cloud"}, Mounts: []container.MountPoint{{Name: "cloud_files"}}},
		{Names: []string{"/blog-web-1"}, Labels: map[string]string{project.GroupLabel: "blog"}},
		{Names: []string{"/restic"}, Labels: map[string]string{rehearsal.ExemptLabel: "restic"}},
	}
	unmanaged := func() (names []string) {
		all, err := List(t.Context(), n, n.l.Root, project.InventoryRequest{Group: "shop"})
		require.NoError(t, err)
		for _, one := range all {
			if one.Kind == project.Unmanaged {
				require.Equal(t, strings.Contains(one.Name, "volume"), one.Bytes > 0, one.Name)
				names = append(names, one.Name)
			}
		}
		return names
	}
	require.Empty(t, unmanaged(), "no service has the socket")

	db := project.Service{Name: "db"}.WithVolumeEntries([]project.VolumeEntry{{Type: "bind", Source: "/var/run/docker.sock", Target: "/docker.sock", ReadOnly: true}})
	require.NoError(t, n.l.StoreDefinition("part", project.Pack(spec.Encode(db)), nil))
	require.Equal(t, []string{"the unmanaged volume cloud_files", "the unmanaged container cloud"}, unmanaged())
}
