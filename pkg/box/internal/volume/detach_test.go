package volume_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/internal/volume"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestInterruptedRemovalSparesTheFilesOfADevice(t *testing.T) {
	need.Root(t)
	dir, device := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(device, "kept"), nil, 0o600))
	s, err := volume.Open(dir)
	require.NoError(t, err)
	_, err = s.Create("bound", map[string]string{"o": "bind", "device": device}, nil)
	require.NoError(t, err)
	_, err = s.Mount("bound", false)
	require.NoError(t, err)
	files, err := s.Detach("bound")
	require.NoError(t, err)
	require.FileExists(t, filepath.Join(volume.Data(files), "kept"), "an unmount may hang, and the caller of Detach holds locks")

	s, err = volume.Open(dir)
	require.NoError(t, err)
	require.NoError(t, s.Sweep())
	require.NoDirExists(t, files)
	require.FileExists(t, filepath.Join(device, "kept"))
}

func TestDeletingStopsAtAMountPoint(t *testing.T) {
	need.Root(t)
	dir, disk := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(disk+"/kept", nil, 0o600))
	s, err := volume.Open(dir)
	require.NoError(t, err)
	v, err := s.Create("data", nil, nil)
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(v.Mountpoint+"/deep/disk", 0o755))
	require.NoError(t, os.Symlink(disk, v.Mountpoint+"/link"))
	for n := range 3000 { // more than one read of the directory returns
		require.NoError(t, os.Link(disk+"/kept", fmt.Sprint(v.Mountpoint, "/deep/", n)))
	}
	files, err := s.Detach("data")
	require.NoError(t, err)
	point := volume.Data(files) + "/deep/disk"
	require.NoError(t, unix.Mount(disk, point, "", unix.MS_BIND, ""))
	t.Cleanup(func() { _ = unix.Unmount(point, unix.MNT_DETACH) })

	require.ErrorContains(t, volume.Discard(files), point+" is a mount point")
	require.ErrorContains(t, s.Sweep(), point+" is a mount point")
	require.NoError(t, unix.Unmount(point, unix.MNT_DETACH))
	require.NoError(t, s.Sweep())
	require.NoDirExists(t, files)
	require.FileExists(t, disk+"/kept")
}

func TestRestoredDirectoryIsAVolume(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"restored", ".new-1"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, name, "_data/table"), 0o700))
	}
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "lost+found/file"), 0o700))
	s, err := volume.Open(dir)
	require.NoError(t, err)
	all, err := s.List()
	require.NoError(t, err)
	require.Len(t, all, 1)
	require.Equal(t, "restored", all[0].Name)
	require.Empty(t, all[0].Labels, "a prune would take an anonymous one")
	require.DirExists(t, all[0].Mountpoint+"/table")
}

func TestUnmountSparesTheMountsBelowABoundDirectory(t *testing.T) {
	need.Root(t)
	device := t.TempDir()
	for _, point := range []string{device, device + "/disk"} {
		require.NoError(t, os.MkdirAll(point, 0o755))
		require.NoError(t, unix.Mount("tmpfs", point, "tmpfs", 0, ""))
		t.Cleanup(func() { _ = unix.Unmount(point, unix.MNT_DETACH) })
		require.NoError(t, unix.Mount("", point, "", unix.MS_SHARED, ""))
	}
	require.NoError(t, os.WriteFile(device+"/disk/kept", nil, 0o600))
	s, err := volume.Open(t.TempDir())
	require.NoError(t, err)
	_, err = s.Create("bound", map[string]string{"o": "rbind", "device": device}, nil)
	require.NoError(t, err)
	dir, err := s.Mount("bound", false)
	require.NoError(t, err)
	require.FileExists(t, dir+"/disk/kept")

	require.NoError(t, s.Unmount("bound", func() bool { return false }))
	require.NoDirExists(t, dir+"/disk")
	require.FileExists(t, device+"/disk/kept")
}
