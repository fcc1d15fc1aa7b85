package engine_test

import (
	"os"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/volume"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// mountAt binds a directory with the file "kept" at a new directory, and returns that file.
func mountAt(t *testing.T, point string) (kept string) {
	disk := t.TempDir()
	require.NoError(t, os.WriteFile(disk+"/kept", nil, 0o600))
	require.NoError(t, os.Mkdir(point, 0o755))
	require.NoError(t, unix.Mount(disk, point, "", unix.MS_BIND, ""))
	t.Cleanup(func() { _ = unix.Unmount(point, unix.MNT_DETACH) }) // the test may have done it
	return disk + "/kept"
}

func TestVolumeWithAMountPointInItStays(t *testing.T) {
	e := enginetest.Start(t)
	c := create(t, e, map[string]struct{}{"/data": {}}, container.HostConfig{})
	name := c.Record().Mounts[0].Name
	point := e.Volumes.Path(name) + "/disk"
	kept := mountAt(t, point)

	require.NoError(t, e.Remove(c, engine.Removal{Volumes: true}))
	report, err := e.PruneVolumes(func(*volume.Volume) bool { return true })
	require.NoError(t, err)
	require.Empty(t, report.VolumesDeleted)
	err = e.RemoveVolume(name)
	require.True(t, errdefs.IsConflict(err), "%v", err)
	require.ErrorContains(t, err, "/_data/disk is a mount point")

	require.NoError(t, unix.Unmount(point, unix.MNT_DETACH))
	require.NoError(t, e.RemoveVolume(name))
	require.FileExists(t, kept)
}

func TestDeviceIsMountedOnlyWhileAContainerRuns(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	device := t.TempDir()
	v, err := d.Volumes.Create("bound", map[string]string{"o": "bind", "device": device}, nil)
	require.NoError(t, err)
	host := container.HostConfig{NetworkMode: "none", Binds: []string{"bound:/etc"}}
	job := create(t, d.Engine, nil, host)
	require.FileExists(t, device+"/passwd")
	require.NoFileExists(t, v.Mountpoint+"/passwd")

	newPeer(t, d.Engine, "service", host)
	mountAt(t, v.Mountpoint+"/mark") // it goes if the volume is mounted anew
	t.Cleanup(func() { _ = unix.Unmount(device+"/mark", unix.MNT_DETACH) })
	follow(t, d.Engine, job)
	create(t, d.Engine, nil, host)
	d.restart()
	require.FileExists(t, v.Mountpoint+"/mark/kept")

	service, err := d.Find("service")
	require.NoError(t, err)
	require.NoError(t, d.KillNow(service))
	require.NoFileExists(t, v.Mountpoint+"/passwd")
	require.FileExists(t, device+"/passwd")
}
