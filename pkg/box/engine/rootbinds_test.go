package engine_test

import (
	"os"
	"slices"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/volume"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func linkTo(t *testing.T, target string) string {
	link := t.TempDir() + "/link"
	require.NoError(t, os.Symlink(target, link))
	return link
}

func (d *daemon) runWith(script string, binds ...string) *engine.Container {
	c, output, code := run(d.t, d.Engine, container.CreateRequest{Config: shell(script), HostConfig: &container.HostConfig{Binds: binds}})
	require.Zero(d.t, code, output)
	return c
}

func (d *daemon) pruneVolumes() []string {
	report, err := d.PruneVolumes(func(*volume.Volume) bool { return true })
	require.NoError(d.t, err)
	return report.VolumesDeleted
}

func TestBindMountsKeepTheDataRootTidy(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	root := linkTo(t, d.Root())
	for _, path := range []string{"/engine-id", "/images/layers/own", "/volumes/db/volume.json"} {
		d.runWith("true", root+path+":/x")
		require.NoDirExists(t, root+path)
	}
	c := d.runWith("test -e /x/kept && echo again; touch /x/kept", root+"/overlay2:/x")
	require.NoDirExists(t, root+"/overlay2")

	// A record from before the stand-ins keeps the directory that it has.
	require.NoError(t, d.Change(c, func(r *engine.Record) {
		r.Mounts, r.BindsReviewed = slices.Clone(r.Mounts), false
		r.Mounts[0].Source = root + "/overlay2"
	}))
	d.stop()
	require.NoError(t, os.Rename(root+"/binds/overlay2", root+"/overlay2"))
	d.start()
	c = d.named(c.Record().ID)
	output, _ := follow(t, d.Engine, c)
	require.Equal(t, "again\n", output)
}

func TestABindMountUsesItsVolume(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	volumes := linkTo(t, d.Root()) + "/volumes/"
	names := []string{"device", "linked", "old", "part"}
	for _, name := range append(names, "unused") {
		_, err := d.Volumes.Create(name, nil, nil)
		require.NoError(t, err)
	}
	_, err := d.Volumes.Create("alias", map[string]string{"o": "bind", "device": volumes + "device/_data"}, nil)
	require.NoError(t, err)
	d.runWith("true", "alias:/a", linkTo(t, volumes+"linked/_data")+":/b", volumes+"part/_data/sub:/c", volumes+"foreign/_data:/d")
	require.NoError(t, d.Change(d.runWith("true", linkTo(t, volumes+"old/_data")+":/a"), func(r *engine.Record) { r.Bound, r.BindsReviewed = nil, false }))
	require.Equal(t, []string{"unused"}, d.pruneVolumes())
	d.restart()
	for _, name := range append(names, "foreign") {
		require.ErrorContains(t, d.RemoveVolume(name), "in use")
	}
	d.removeAll()
	require.NoError(t, d.RemoveVolume("alias")) // it keeps its device
	require.Equal(t, names, d.pruneVolumes())
	require.NoError(t, d.RemoveVolume("foreign"), "it goes only by name")
}
