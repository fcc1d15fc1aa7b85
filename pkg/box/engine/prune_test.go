package engine_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/volume"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// volumeDirs includes those of volumes that are removed, and whose files are left.
func volumeDirs(t *testing.T, e *engine.Engine) (names []string) {
	found, err := filepath.Glob(filepath.Dir(filepath.Dir(e.Volumes.Path("any"))) + "/*/_data")
	require.NoError(t, err)
	for _, data := range found {
		names = append(names, filepath.Base(filepath.Dir(data)))
	}
	return names
}

func mountDiskIn(t *testing.T, e *engine.Engine, name string) {
	point := e.Volumes.Path(name) + "/disk"
	require.NoError(t, os.Mkdir(point, 0o755))
	require.NoError(t, unix.Mount("tmpfs", point, "tmpfs", 0, ""))
	t.Cleanup(func() { require.NoError(t, unix.Unmount(point, unix.MNT_DETACH)) })
}

func TestWhichContainersAPruneRemoves(t *testing.T) {
	e := enginetest.Start(t)
	stopped := create(t, e, map[string]struct{}{"/data": {}}, container.HostConfig{}).Record()
	restarting, arriving, removed := create(t, e, nil, container.HostConfig{}), create(t, e, nil, container.HostConfig{}), create(t, e, nil, container.HostConfig{})
	require.NoError(t, e.Change(restarting, func(r *engine.Record) { r.Status = container.StateRestarting }))
	require.NoError(t, e.Change(arriving, func(r *engine.Record) { r.Arriving = []engine.IncomingVolume{{}} }))
	removedID := removed.Record().ID
	report, err := e.PruneContainers(func(r *engine.Record) bool {
		if r.ID == removedID {
			require.NoError(t, e.Remove(removed, engine.Removal{}))
		}
		return true
	})
	require.NoError(t, err)
	require.Equal(t, []string{stopped.ID}, report.ContainersDeleted)
	require.ElementsMatch(t, []string{restarting.Record().ID, arriving.Record().ID}, idsOf(e))
	require.Equal(t, []string{stopped.Mounts[0].Name}, volumeDirs(t, e))
	for _, c := range e.List() {
		require.NoError(t, e.Change(c, func(r *engine.Record) { r.Status, r.Arriving = container.StateCreated, nil }))
	}
}

// idsOf returns those of all containers, sorted.
func idsOf(e *engine.Engine) (ids []string) {
	for _, c := range e.List() {
		ids = append(ids, c.Record().ID)
	}
	slices.Sort(ids)
	return ids
}

func TestWhichVolumesAPruneRemoves(t *testing.T) {
	e := enginetest.Start(t)
	for _, name := range []string{"unused", "unwanted", "used", "with-a-disk", "x", "y"} {
		_, err := e.Volumes.Create(name+"-volume", nil, nil)
		require.NoError(t, err)
	}
	_, err := e.Volumes.Create("with-options", map[string]string{"type": "tmpfs", "device": "tmpfs"}, nil)
	require.NoError(t, err)
	mountDiskIn(t, e, "with-a-disk-volume")
	for range 10 {
		create(t, e, nil, container.HostConfig{Binds: []string{"used-volume:/data"}})
	}
	report, err := e.PruneVolumes(func(v *volume.Volume) bool {
		if v.Name == "x-volume" {
			require.NoError(t, e.Volumes.Remove("y-volume")) // the prune has listed it
		}
		return v.Name != "unwanted-volume"
	})
	require.NoError(t, err)
	require.Equal(t, []string{"unused-volume", "x-volume"}, report.VolumesDeleted)
	require.ElementsMatch(t, []string{"unwanted-volume", "used-volume", "with-a-disk-volume", "with-options"}, volumeDirs(t, e))
	require.ErrorContains(t, e.RemoveVolume("used-volume"), "volume is in use - ["+strings.Join(idsOf(e), ", ")+"]")
}

func TestWhichOfAContainersVolumesOutliveIt(t *testing.T) {
	e := enginetest.Start(t)
	c := create(t, e, map[string]struct{}{"/own": {}, "/shared": {}, "/disk": {}, "/gone": {}}, container.HostConfig{Binds: []string{"named:/named"}})
	at := map[string]string{}
	for _, m := range c.Record().Mounts {
		at[m.Destination] = m.Name
	}
	create(t, e, nil, container.HostConfig{Binds: []string{at["/shared"] + ":/data"}})
	mountDiskIn(t, e, at["/disk"])
	require.NoError(t, e.Volumes.Remove(at["/gone"]))
	require.NoError(t, e.Remove(c, engine.Removal{Volumes: true}))
	require.ElementsMatch(t, []string{"named", at["/shared"], at["/disk"]}, volumeDirs(t, e))
}

func TestWhichNetworksAPruneRemoves(t *testing.T) {
	e := enginetest.Start(t)
	for _, name := range []string{"config", "gone", "unused"} {
		_, err := e.Networks.Create(network.CreateRequest{Name: name, ConfigOnly: name == "config"})
		require.NoError(t, err)
	}
	removed, err := e.PruneNetworks(func(n *network.Network) bool {
		if n.Name == "gone" {
			_, err := e.Networks.Remove(n.ID)
			require.NoError(t, err)
		}
		return true
	})
	require.NoError(t, err)
	require.Len(t, removed, 1)
	require.Equal(t, "unused", removed[0].Name)
	_, err = e.Networks.Remove("config")
	require.NoError(t, err)
}

func TestAPruneFreesTheBlobsAndPassesOverAnImageThatHasGone(t *testing.T) {
	e := enginetest.Start(t)
	report, err := e.PruneImages(func(*image.Image) bool {
		_, err := e.RemoveImage("busybox", engine.ImageRemoval{})
		require.NoError(t, err)
		return true
	})
	require.NoError(t, err)
	require.Empty(t, report.ImagesDeleted)
	blobs, err := e.Images.Blobs.All()
	require.NoError(t, err)
	require.Empty(t, blobs)
}
