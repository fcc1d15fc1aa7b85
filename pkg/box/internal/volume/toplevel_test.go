package volume

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestDeviceInATopLevelDirectoryThatANodeLacks(t *testing.T) {
	need.Root(t)
	root, state := t.TempDir(), t.TempDir()
	require.NoError(t, os.Mkdir(root+"/var", 0o755))
	require.NoError(t, os.Mkdir(state+"/volume", 0o755))
	require.NoError(t, os.MkdirAll(state+"/toplevel/DATA/app", 0o755))
	var missing error
	require.NoError(t, thread.Run(func() error {
		for _, step := range []func() error{
			func() error { return unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS) },
			func() error { return unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "") },
			func() error { return unix.Mount(root, root, "", unix.MS_BIND, "") },
			func() error { return unix.Mount("", root, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, "") },
			func() error { return unix.Mount(state, root+"/var", "", unix.MS_BIND, "") },
			func() error { return unix.Chroot(root) },
			func() error { return mountDevice(map[string]string{"o": "bind", "device": "/DATA/app"}, "/var/volume") },
		} {
			if err := step(); err != nil {
				return err
			}
		}
		missing = mountDevice(map[string]string{"o": "bind", "device": "/DATA/typo"}, "/var/volume")
		return os.WriteFile("/var/volume/rows", nil, 0o600)
	}))
	require.ErrorContains(t, missing, "is at /var/toplevel/DATA/typo")
	require.FileExists(t, state+"/toplevel/DATA/app/rows")
}
