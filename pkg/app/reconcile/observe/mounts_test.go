package observe

import (
	"os"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/volume"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

func TestWhichBindMountsAreData(t *testing.T) {
	for source, isData := range map[string]bool{
		"/srv/db": true, "/etc/no-such-keys": true, "/tmp/var/lib/corebox/compose/shop/files/project/data": true,
		"/etc/passwd": false, "/etc": false, "/": false, "/var/run/docker.sock": false, "/var/log/shop": false, "/usr/share": false,
	} {
		require.Equal(t, isData, !isSystem(spec.MountedPlace{Source: source, Path: source}), source)
	}
	require.True(t, isSystem(spec.MountedPlace{Source: "/etc/no-such-keys", Path: "/etc/no-such-keys", ReadOnly: true}))
}

func TestAnAnonymousVolumeIsFoundBehindTheEnginesLink(t *testing.T) {
	dir := RealPath(t.TempDir())
	require.NoError(t, os.MkdirAll(dir+"/boxd/volumes/v/_data", 0o755))
	require.NoError(t, os.Symlink("boxd", dir+"/docker"))
	f := state.Facts{Volumes: map[string]state.Volume{"v": VolumeOf(volume.Volume{Name: "v", Mountpoint: dir + "/docker/volumes/v/_data"})}}
	places := f.Anonymous(state.Volumes{"1": {{Type: mount.TypeVolume, Source: "v", Target: "/data"}}}, "/data")
	require.Len(t, places, 1)
	require.Equal(t, dir+"/boxd/volumes/v/_data", places[0].Path)
}
