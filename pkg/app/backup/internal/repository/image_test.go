package repository_test

import (
	"context"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An engineWithImages notes the image of the last container.
type engineWithImages struct {
	client.APIClient
	ids     map[string]string // by name
	started string
}

func (e *engineWithImages) ImageInspect(_ context.Context, name string, _ ...client.ImageInspectOption) (found client.ImageInspectResult, err error) {
	found.ID = e.ids[name]
	if found.ID == "" {
		return found, errdefs.ErrNotFound
	}
	return found, nil
}

func (e *engineWithImages) ContainerCreate(ctx context.Context, o client.ContainerCreateOptions) (client.ContainerCreateResult, error) {
	e.started = o.Config.Image
	return e.APIClient.ContainerCreate(ctx, o)
}

func TestTheDefaultResticReplacesTheFormerOnceTheNodeHasIt(t *testing.T) {
	r, boxd, _ := backuptest.NewRepository(t)
	engine := &engineWithImages{APIClient: boxd, ids: map[string]string{}}
	r.Op.Node.Docker = backuptest.SilentCli{Boxd: engine}
	runs := func(name string) string {
		r.Service.Images = []project.Image{{Name: name, Pinned: "stored"}}
		require.NoError(t, r.Do(t.Context(), "check"))
		return engine.started
	}
	require.Equal(t, "stored", runs(project.FormerRestic))
	engine.ids[project.DefaultRestic] = "pulled"
	require.Equal(t, "pulled", runs(project.FormerRestic))
	require.Equal(t, "stored", runs("restic/restic:0.18.1"), "the owner has chosen it")
	require.Equal(t, "stored", runs(project.DefaultRestic), "it is pinned to a digest")
}
