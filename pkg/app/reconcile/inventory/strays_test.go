package inventory

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/storage"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// keep removes a container of the service db that has a volume at /uploads, and returns where its strays are.
func (n *node) keep(l layers, volume string, nextTargets ...string) (dir string) {
	c := &state.Container{ID: "0123456789abcdef", Service: "db", Mounts: []spec.MountedPlace{{Target: "/uploads", Path: volume}}, Targets: []string{"/uploads"}}
	inspected := container.InspectResponse{GraphDriver: &storage.DriverData{Data: map[string]string{"UpperDir": l.own, "LowerDir": l.image}}}
	for range 2 { // as after a crash
		var err error
		dir, err = StraysOf(c, nextTargets, false).Keep(n.t.Context(), n.l, inspected)
		require.NoError(n.t, err)
	}
	require.NoError(n.t, os.RemoveAll(l.own))
	return dir
}

func TestDataBesideAnEmptyVolumeBecomesALeftover(t *testing.T) {
	n, l := newNode(t), newLayers(t)
	l.write("rows", "/app/uploads/photo", "/app/shop.db", "/app/shop.db-wal", "/app/data/log/0001", "/app/node_modules/index.js")
	require.NoError(t, os.Symlink("/etc", l.own+"/app/uploads/link"))
	dir := n.keep(l, t.TempDir())
	for _, name := range []string{"/app/uploads/photo", "/app/shop.db", "/app/shop.db-wal", "/app/data/log/0001"} {
		text, err := os.ReadFile(dir + name)
		require.NoError(t, err)
		require.Equal(t, "rows", string(text))
	}
	target, err := os.Readlink(dir + "/app/uploads/link")
	require.NoError(t, err)
	require.Equal(t, "/etc", target)
	require.NoDirExists(t, dir+"/app/node_modules")

	listed := n.list()[filepath.Base(dir)]
	require.True(t, listed.Leftover && listed.Displaced)
	require.Contains(t, listed.Name, "a container of db")
	require.NoError(t, Delete(t.Context(), n, n.l, []string{listed.Path}))
	require.NoDirExists(t, dir)
}

func TestFilesThatANewMountWouldHideAreKept(t *testing.T) {
	n, l := newNode(t), newLayers(t)
	l.write("x", "/etc/app/key", "/app/other")
	dir := n.keep(l, n.path("kept"), "/uploads", "/etc/app")
	require.FileExists(t, dir+"/etc/app/key")
	require.NoFileExists(t, dir+"/app/other")
}

func TestAnOrdinaryContainerLeavesNothing(t *testing.T) {
	n, l := newNode(t), newLayers(t)
	l.write("x", "/app/cache/page", "/run/pid")
	require.Empty(t, n.keep(l, t.TempDir(), "/uploads", "/new"))
	l = newLayers(t)
	l.write(strings.Repeat("x", 2*minBulk), "/app/public/assets/all.js")
	require.Empty(t, n.keep(l, n.path("kept"), "/uploads"), "its volume is in use")
}

func TestADatabaseInNoMountIsKeptBesideAVolumeThatIsInUse(t *testing.T) {
	n, l := newNode(t), newLayers(t)
	l.write("rows", "/app/instance/users.db")
	require.FileExists(t, n.keep(l, n.path("kept"), "/uploads")+"/app/instance/users.db")
}
