package engine_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/volume"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func create(t *testing.T, e *engine.Engine, volumes map[string]struct{}, host container.HostConfig) *engine.Container {
	config := shell("true")
	config.Volumes, host.NetworkMode = volumes, "none"
	c, err := e.Create("", container.CreateRequest{Config: config, HostConfig: &host})
	require.NoError(t, err)
	return c
}

func TestWhichVolumesGoWithAContainer(t *testing.T) {
	e := enginetest.Start(t)
	declared := map[string]struct{}{"/data": {}}
	type donor struct{ id, volume string }
	inherit := func(d donor) container.HostConfig { return container.HostConfig{VolumesFrom: []string{d.id}} }
	bind := func(d donor) container.HostConfig {
		return container.HostConfig{Binds: []string{d.volume + ":/data/:ro"}}
	}
	for name, c := range map[string]struct {
		host      func(donor) container.HostConfig
		oldRecord bool
		goes      bool
	}{
		"named in Binds":           {host: bind},
		"named in Binds, by 0.4.0": {host: bind, oldRecord: true},
		"inherited":                {host: inherit, goes: true},
		"inherited, by 0.4.0":      {host: inherit, oldRecord: true},
		"its own, by 0.4.0":        {host: func(donor) container.HostConfig { return container.HostConfig{} }, oldRecord: true, goes: true},
		"named in Mounts": {host: func(d donor) container.HostConfig {
			return container.HostConfig{Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: d.volume, Target: "/data"}}}
		}},
	} {
		first := create(t, e, declared, container.HostConfig{})
		second := create(t, e, declared, c.host(donor{first.Record().ID, first.Record().Mounts[0].Name}))
		if c.oldRecord {
			require.NoError(t, e.Change(second, func(r *engine.Record) { r.Anonymous = nil }))
		}
		require.NoError(t, e.Remove(first, engine.Removal{}))
		require.NoError(t, e.Remove(second, engine.Removal{Volumes: true}))
		_, err := e.Volumes.Find(second.Record().Mounts[0].Name)
		require.Equal(t, c.goes, errdefs.IsNotFound(err), name)
	}
}

// Each filter is first asked about a list that is out of date by the time of the removal.
func TestPruneDecidesWhenItRemoves(t *testing.T) {
	e := enginetest.Start(t)
	found, err := e.Images.Find("busybox")
	require.NoError(t, err)
	require.NoError(t, e.Images.Untag("busybox:latest"))
	images, err := e.PruneImages(func(i *image.Image) bool {
		if len(i.Names) > 0 {
			return false
		}
		name, err := image.Parse("busybox")
		require.NoError(t, err)
		require.NoError(t, e.Images.Tag(found.ID, name))
		return true
	})
	require.NoError(t, err)
	require.Empty(t, images.ImagesDeleted)

	c := create(t, e, nil, container.HostConfig{})
	containers, err := e.PruneContainers(func(*engine.Record) bool {
		require.NoError(t, e.Depart(c, "elsewhere", false))
		return true
	})
	require.NoError(t, err)
	require.Empty(t, containers.ContainersDeleted)
}

func TestContainerGetsAVolumeWholeOrNew(t *testing.T) {
	e := enginetest.Start(t)
	_, err := e.Volumes.Create("data", nil, nil)
	require.NoError(t, err)
	created := make(chan error, 1)
	_, err = e.PruneVolumes(func(*volume.Volume) bool {
		go func() {
			_, err := e.Create("late", container.CreateRequest{Config: shell("true"), HostConfig: &container.HostConfig{Binds: []string{"data:/data"}}})
			created <- err
		}()
		return true
	})
	require.NoError(t, err)
	require.NoError(t, <-created)
	_, err = e.Volumes.Find("data")
	require.NoError(t, err)
	require.True(t, errdefs.IsConflict(e.RemoveVolume("data")))
}

func TestPruneSparesTheImagesOfABuild(t *testing.T) {
	e := enginetest.Start(t)
	ctx, release := e.Images.Holding(t.Context())
	done := e.Images.Write()
	step, err := e.Images.Compose(ctx, &v1.ConfigFile{}, nil, "")
	require.NoError(t, err)
	require.NoError(t, done())
	dangling := func(i *image.Image) bool { return len(i.Names) == 0 }
	report, err := e.PruneImages(dangling)
	require.NoError(t, err)
	require.Empty(t, report.ImagesDeleted)
	require.True(t, errdefs.IsConflict(e.DeleteImage(step.ID)))
	_, err = e.RemoveImage(step.ID.String(), engine.ImageRemoval{Force: true})
	require.True(t, errdefs.IsConflict(err))
	release()
	report, err = e.PruneImages(dangling)
	require.NoError(t, err)
	require.Len(t, report.ImagesDeleted, 1)
}

func TestPruneKeepsTheTagsThatContainersAskedFor(t *testing.T) {
	e := enginetest.Start(t)
	found, err := e.Images.Find("busybox")
	require.NoError(t, err)
	other, err := image.Parse("other")
	require.NoError(t, err)
	require.NoError(t, e.Images.Tag(found.ID, other))
	create(t, e, nil, container.HostConfig{})
	_, err = e.PruneImages(func(*image.Image) bool { return true })
	require.NoError(t, err)
	found, err = e.Images.Find(found.ID.String())
	require.NoError(t, err)
	require.Equal(t, []string{"busybox:latest"}, found.Names)
}

func TestFailedMigrationSparesAContainerWithItsID(t *testing.T) {
	e := enginetest.Start(t)
	id := create(t, e, nil, container.HostConfig{}).Record().ID
	_, err := e.Place(id)
	require.Error(t, err)
	require.Error(t, e.Displace(id))
	require.DirExists(t, filepath.Join(e.Root(), "containers", id))
}

func TestVolumeIsFilledOnceWhenItsContainerIsCreated(t *testing.T) {
	e := enginetest.Start(t)
	c := create(t, e, nil, container.HostConfig{Binds: []string{"settings:/etc"}})
	passwd := filepath.Join(e.Volumes.Path("settings"), "passwd")
	require.NoError(t, os.Remove(passwd))
	follow(t, e, c)
	require.NoFileExists(t, passwd)

	old := create(t, e, nil, container.HostConfig{Binds: []string{"old:/etc"}})
	passwd = filepath.Join(e.Volumes.Path("old"), "passwd")
	require.NoError(t, os.Remove(passwd))
	require.NoError(t, e.Change(old, func(r *engine.Record) { r.Filled = false }))
	follow(t, e, old)
	require.FileExists(t, passwd)
}

func TestImageMountWithALongTarget(t *testing.T) {
	target := strings.Repeat("/"+strings.Repeat("x", 99), 4) + "y"
	_, output, _ := run(t, enginetest.Start(t), container.CreateRequest{
		Config:     shell("ls " + target + "/etc"),
		HostConfig: &container.HostConfig{Mounts: []mount.Mount{{Type: mount.TypeImage, Source: "busybox", Target: target}}},
	})
	require.Equal(t, "passwd\n", output)
}

func TestSubpathThatAppearsAfterTheCreateIsFilled(t *testing.T) {
	e := enginetest.Start(t)
	part := mount.Mount{Type: mount.TypeVolume, Source: "data", Target: "/etc", VolumeOptions: &mount.VolumeOptions{Subpath: "part"}}
	c := create(t, e, nil, container.HostConfig{Mounts: []mount.Mount{part}})
	require.NoError(t, os.Mkdir(e.Volumes.Path("data")+"/part", 0o755))
	follow(t, e, c)
	require.FileExists(t, e.Volumes.Path("data")+"/part/passwd")
}

// The log tag is evaluated after the container is listed and before it is stored. This one takes a while.
func TestRenameDuringACreate(t *testing.T) {
	e := enginetest.Start(t)
	slow := container.LogConfig{Type: "json-file", Config: map[string]string{"tag": "{{range 1000000}}{{end}}tag"}}
	created := make(chan error, 1)
	go func() {
		_, err := e.Create("first", container.CreateRequest{Config: shell("true"), HostConfig: &container.HostConfig{LogConfig: slow}})
		created <- err
	}()
	require.Eventually(t, func() bool { return len(e.List()) == 1 }, time.Minute, time.Millisecond)
	c := e.List()[0]
	require.NoError(t, e.Rename(c, "second"))
	require.NoError(t, <-created)
	require.Equal(t, "second", c.Record().Name)
}

// dockerd loses such a container, so the generator cannot compare this.
func TestRestartKeepsAContainerWhoseIDIsAnothersName(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	id := create(t, d.Engine, nil, container.HostConfig{}).Record().ID
	require.NoError(t, d.Rename(create(t, d.Engine, nil, container.HostConfig{}), id))
	d.restart()
	require.Len(t, d.List(), 2)
	found, err := d.Find(id)
	require.NoError(t, err)
	require.Equal(t, id, found.Record().ID)
}
