package hostpath

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestOnAReadOnlyRoot(t *testing.T) {
	need.Root(t)
	root := t.TempDir()
	for _, dir := range []string{"etc/timezone", "srv", "added", "var"} {
		require.NoError(t, os.MkdirAll(filepath.Join(root, dir), 0o755))
	}
	require.NoError(t, os.Symlink("../usr/share/zoneinfo/Europe/Berlin", filepath.Join(root, "etc/localtime")))
	want := map[string]string{
		"/DATA/app": "/var/toplevel/DATA/app", "/var/toplevel/DATA/app": "/var/toplevel/DATA/app", "/added/app": "/var/toplevel/added/app",
		"/": "/", "/srv/app": "/srv/app", "/DATA/../srv": "/DATA/../srv", "/etc/timezone": Timezone,
	}
	got := map[string]string{}
	var zone []byte
	require.NoError(t, thread.Run(func() (err error) {
		for _, step := range []func() error{
			func() error { return unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS) },
			func() error { return unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "") },
			func() error { return unix.Mount(root, root, "", unix.MS_BIND, "") },
			func() error { return unix.Mount("", root, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY, "") },
			func() error { return unix.Mount("tmpfs", root+"/var", "tmpfs", 0, "") },
			func() error { return unix.Chroot(root) },
			func() error { return os.MkdirAll(TopLevel+"/added", 0o755) },
			WriteTimezone,
		} {
			if err := step(); err != nil {
				return err
			}
		}
		for source := range want {
			got[source] = Resolve(source)
		}
		zone, err = os.ReadFile(Timezone)
		return err
	}))
	require.Equal(t, want, got)
	require.Equal(t, "Europe/Berlin\n", string(zone))
}
