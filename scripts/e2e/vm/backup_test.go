//go:build full

package vm_test

import (
	"compress/gzip"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"net/netip"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/vm"
)

// savedProject has a writer that appends each number to a file in one volume, and then to a file in another.
// It writes while /tmp/busy exists, which no backup has.
const savedProject = `
services:
  db:
    image: registry.localhost:5000/postgres
    environment: {POSTGRES_PASSWORD: of-postgres}
    volumes: ["db:/var/lib/postgresql/data"]
  writer:
    image: registry.localhost:5000/restic
    init: true
    command: [sh, -c, 'i=0; while sleep 0.1; do [ ! -e /tmp/busy ] || { echo $$((++i)) >>/first/log; echo $$i >>/second/log; }; done']
    volumes: ["first:/first", "second:/second"]
volumes: {db: {}, first: {}, second: {}}
`

// TestABackupOfAnApplication takes one and restores it under the node's kernel. Only there does the pause use cgroup v2.
func TestABackupOfAnApplication(t *testing.T) {
	t.Parallel()
	n := booted(t, nil, map[int]int{5000: serveImagesForBackups(t)})
	n.prints("test -e /sys/fs/cgroup/cgroup.controllers && echo v2", "v2")
	n.run("sudo sh -ec 'echo " + vm.HostAddress + " registry.localhost >>/etc/hosts; mkdir /var/snapshots; nodectl init --timeout 10m'")
	n.pipe([]byte(savedProject), "mkdir shop; cat >shop/compose.yaml")
	t.Log(n.run("sudo appctl deploy -f shop/compose.yaml --timeout 20m --settle 0s"))

	const psql, writer = "sudo docker exec shop-db-1 psql -U postgres -XAtq -c ", "sudo docker exec shop-writer-1 "
	lines := func(file string) int {
		count, err := strconv.Atoi(n.run(writer + "grep -c . " + file))
		require.NoError(t, err)
		return count
	}
	n.run(awaiting("sudo docker exec shop-db-1 pg_isready -q -h 127.0.0.1"))
	n.run(psql + "'create table orders as select 1 as id'")
	n.run(writer + "touch /tmp/busy")
	n.run(awaiting(writer + "test -s /second/log"))
	acknowledged := lines("/second/log")
	const starts = "sudo docker inspect -f '{{.State.StartedAt}}' shop-db-1 shop-writer-1"
	started := n.run(starts)

	output := n.run("sudo env RESTIC_PASSWORD=of-the-whole-cluster appctl backups /var/snapshots --image registry.localhost:5000/restic")
	t.Log(output)
	require.Regexp(t, "paused .*writer", output)
	require.Equal(t, started, n.run(starts), "the backup has restarted a service")
	n.run(awaiting(fmt.Sprintf("%sgrep -qx %d /second/log", writer, lines("/second/log")+1))) // the writer has been thawed

	n.run(psql + "'drop table orders'")
	n.run(writer + "sh -c 'rm /tmp/busy; echo ruined | tee -a /first/log /second/log'")
	t.Log(n.run("sudo appctl restore -p shop --yes"))

	n.run(awaiting("sudo docker exec shop-db-1 pg_isready -q -h 127.0.0.1"))
	n.prints(psql+"'select id from orders'", "1")
	require.NotContains(t, n.run(writer+"cat /first/log /second/log"), "ruined")
	first, second := lines("/first/log"), lines("/second/log")
	require.GreaterOrEqual(t, second, acknowledged)
	require.Contains(t, []int{second, second + 1}, first, "the two volumes are not of one instant")
}

// serveImagesForBackups returns the port of a registry on the host's loopback. Its image restic also has BusyBox.
func serveImagesForBackups(t *testing.T) int {
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(server.Close)
	address := server.Listener.Addr().String()

	restic := strings.TrimSpace(command(t, exec.Command("sh", "../application/testdata/conda.sh", "restic=0.20.0"))) + "/bin"
	pushImage(t, address+"/restic", v1.Config{Env: []string{"PATH=/bin:" + restic}}, t.TempDir(), restic+"/restic", "/usr/bin/env") // which brings the dynamic loader

	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // the pattern is valid
	require.NotEmpty(t, found, "PostgreSQL is not installed; run scripts/install-needs full")
	postgres := filepath.Dir(filepath.Dir(found[0]))
	root := t.TempDir()
	command(t, exec.Command("install", "-D", "../application/testdata/postgres.sh", root+"/usr/bin/docker-entrypoint.sh"))
	files := []string{"/usr/bin/bash", "/usr/share/zoneinfo/UTC", strings.Replace(postgres, "/lib/", "/share/", 1)}
	for program := range strings.FieldsSeq("postgres initdb pg_ctl pg_controldata pg_isready pg_basebackup pg_dump pg_dumpall psql") {
		files = append(files, postgres+"/bin/"+program)
	}
	files = append(files, postgres+"/lib/plpgsql.so", postgres+"/lib/dict_snowball.so")
	environment := []string{"PATH=/usr/bin:/bin:" + postgres + "/bin", "PGDATA=/var/lib/postgresql/data"}
	config := v1.Config{Entrypoint: []string{"docker-entrypoint.sh"}, Cmd: []string{"postgres"}, StopSignal: "SIGINT", Env: environment}
	config.Volumes, config.ExposedPorts = map[string]struct{}{"/var/lib/postgresql/data": {}}, map[string]struct{}{"5432/tcp": {}}
	pushImage(t, address+"/postgres", config, root, files...)
	return int(netip.MustParseAddrPort(address).Port())
}

// pushImage makes one of BusyBox, the content of root, and some files of the host.
func pushImage(t *testing.T, reference string, config v1.Config, root string, files ...string) {
	dir := t.TempDir()
	command(t, exec.Command("sh", append([]string{"../application/testdata/image.sh", dir + "/layer.tar", root}, files...)...))
	layer, err := tarball.LayerFromFile(dir+"/layer.tar", tarball.WithCompressionLevel(gzip.NoCompression))
	require.NoError(t, err)
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH, Config: config, RootFS: v1.RootFS{Type: "layers"}})
	require.NoError(t, err)
	image, err = mutate.AppendLayers(image, layer)
	require.NoError(t, err)
	tag, err := name.NewTag(reference)
	require.NoError(t, err)
	require.NoError(t, remote.Write(tag, image))
}
