package engine_test

import (
	"os"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestADeployedVolumeStaysUntilItsGroupIsDeleted(t *testing.T) {
	shop := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	t.Setenv("COREBOX_ROOT", shop.Root)
	d := newDaemon(t, enginetest.Config(t))
	config := shell("true")
	config.Labels = map[string]string{project.GroupLabel: "shop", "com.docker.compose.service": "db", "com.docker.compose.oneoff": "False"}
	db, _, _ := run(t, d.Engine, container.CreateRequest{Config: config, HostConfig: &container.HostConfig{Binds: []string{"/data"}}})
	volume, assignment := db.Record().Mounts[0].Name, shop.Root+project.AssignmentPath("shop")
	require.NoError(t, os.MkdirAll(shop.Path(), 0o755))
	require.NoError(t, os.MkdirAll(shop.Root+project.AssignmentsDir, 0o755))
	require.NoError(t, os.WriteFile(assignment, []byte(`{"services":[{"name":"db","part":"1"}]}`), 0o600))
	require.ErrorContains(t, d.Remove(db, engine.Removal{Volumes: true}), "nodectl group delete shop")

	require.NoError(t, os.WriteFile(shop.Path("places.db"), []byte(`{"places":[{"volume":"`+volume+`"}]}`), 0o600))
	require.ErrorIs(t, d.RemoveVolume(volume), errdefs.ErrPermissionDenied)
	require.Empty(t, d.pruneVolumes())

	require.NoError(t, os.Remove(assignment))
	require.Equal(t, []string{volume}, d.pruneVolumes())
}
