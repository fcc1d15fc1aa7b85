package inventory

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/storage"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/containerfs"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
)

// layers are the layers of a container that has two files and a volume mounted.
type layers struct {
	t          *testing.T
	own, image string
}

func newLayers(t *testing.T) layers { return layers{t, t.TempDir(), t.TempDir()} }

func (l layers) write(content string, names ...string) {
	for _, name := range names {
		require.NoError(l.t, os.MkdirAll(filepath.Dir(l.own+name), 0o700))
		require.NoError(l.t, os.WriteFile(l.own+name, []byte(content), 0o600))
	}
}

func (l layers) unmounted() (paths []string) {
	c := container.InspectResponse{GraphDriver: &storage.DriverData{Data: map[string]string{"UpperDir": l.own, "LowerDir": l.image}}}
	mounts := []spec.MountedPlace{{Target: "/app/shop.store"}, {Target: "/app/facts.duckdb"}, {Target: "/mounted/data"}}
	found, _ := findUnmounted(l.t.Context(), time.Hour, containerfs.Of(c, mounts), mounts)
	for _, u := range found {
		paths = append(paths, u.path)
	}
	return paths
}

func TestWhatLooksLikeDataInAContainerIsNamed(t *testing.T) {
	large := strings.Repeat("x", minBulk)
	for _, c := range []struct{ file, content, want string }{
		{"/app/uploads/2027/cat.jpg", "photo", "/app/uploads"},
		{"/data/files/note", "note", "/data"},
		{"/var/lib/postgresql/18/docker/PG_VERSION", "18", "/var/lib/postgresql"},
		{"/app/orders.sqlite3", "rows", "/app/orders.sqlite3"},
		{"/home/app/.config/state", sqliteMagic, "/home/app/.config/state"},
		{"/app/facts.duckdb.wal", "rows", "/app/facts.duckdb.wal"},
		{"/usr/src/app/scans/1.pdf", large, "/usr/src/app"},
		{"/etc/linkding/data/db.sqlite3", sqliteMagic, "/etc/linkding/data"},
		{"/app/dist/shop.db", sqliteMagic, "/app/dist/shop.db"},
		{"/data/caddy/certificates/shop.test.key", "key", "/data"},
		{"/dump.bin", large, "/dump.bin"},
	} {
		l := newLayers(t)
		l.write(c.content, c.file)
		require.Equal(t, []string{c.want}, l.unmounted())
	}
}

func TestCachesLogsAndSoftwareAreNoData(t *testing.T) {
	l := newLayers(t)
	l.write(strings.Repeat("x", minBulk), "/tmp/a.db", "/var/log/app", "/var/cache/nginx/data/1", "/root/.cache/data/model", "/app/logs/today", "/app/error.log.1",
		"/app/data/server.log", "/app/storage/framework/views/1.php", "/app/node_modules/a/data/b", "/usr/lib/locale/archive", "/var/lib/apt/lists/main",
		"/app/cache.db", "/app/shop.store-wal", "/app/shop.store-shm", "/mounted/data/hidden", "/app/a.pyc")
	l.write(strings.Repeat("x", minBulk), "/etc/postfix/aliases.db", "/app/dist/data/all.js", "/var/lib/varnish/_.vsm_mgt/_.index")
	l.write("small", "/app/data/caddy/instance.uuid", "/app/data/caddy/last_clean.json", "/root/.pki/nssdb/cert9.db")
	l.write("tables", "/usr/src/redmine/db/schema.rb", "/rails/db/queue_schema.rb", "/rails/db/structure.sql")
	l.write("small", "/app/settings.json", "/root/.ash_history", "/etc/nginx/conf.d/default.conf", "/app/data/server.pid")
	l.write("", "/app/uploads/.keep", "/app/shop.store")
	require.NoError(t, unix.Mkfifo(l.own+"/app/data/pipe.db", 0o600))
	require.NoError(t, os.Symlink("/var/lib", l.own+"/data"))

	l.write("seed", "/srv/data/chowned")
	require.NoError(t, os.MkdirAll(l.image+"/srv/data", 0o700))
	require.NoError(t, os.Link(l.own+"/srv/data/chowned", l.image+"/srv/data/chowned"))
	require.Empty(t, l.unmounted())
}

func TestAContainerCannotFloodTheStatus(t *testing.T) {
	l := newLayers(t)
	for i := range 3 * maxUnmounted {
		l.write("rows", fmt.Sprintf("/app/%d.db", i))
	}
	found := l.unmounted()
	require.Len(t, found, maxUnmounted)
	require.Equal(t, "further files", describeUnmounted(found[maxUnmounted-1]))
	require.Equal(t, `/a\x1b[2J\n.db`, describeUnmounted("/a\x1b[2J\n.db"))
}
