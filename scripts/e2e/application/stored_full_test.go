//go:build full

package application

import (
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestAProjectOfRelease040KeepsRunning replaces the programs under a project, without the reboot of a real update.
func TestAProjectOfRelease040KeepsRunning(t *testing.T) {
	t.Setenv("COREBOX_TEST_RELEASE", "0.4.0")
	released := sequence.Build(t)
	o := newOperator(lab.NewOf(t, released), released, "10s")
	first, second := o.Nodes[0], o.Nodes[1]
	o.Write(o.Dir+"/shop/compose.yaml", o.Read("testdata/deploy.yaml"))
	o.deploy(first, "1")
	o.awaitShop(first, "1")
	started := len(o.witness.instances)

	o.binary = o.Source + "/build/corebox"
	for _, n := range o.Nodes {
		o.Host("cp", o.binary, n.Dir+"/var/corebox")
		n.Run(`mount --bind /var/corebox "$(realpath /usr/bin/noded)"; systemctl restart boxd kvd noded`)
		n.Run("box group compose boot")
		first.AwaitLines(3, " healthy +voter", "nodectl nodes")
	}
	output, err := o.set(first, "1")
	require.Error(t, err, output)
	require.Contains(t, output, "closes these ports to other hosts: 5432/tcp")
	o.awaitShop(first, "1")
	require.Len(t, o.witness.instances, started, "a container has started again")

	// The order of a move comes from what that release stored.
	o.witness.givenUp["db"] = true
	o.deploy(second, "1", "--empty-volumes", "db", "--yes")
	o.awaitShop(second, "1")
	require.Contains(t, strings.Fields(first.Run("docker volume ls -q")), "shop_data")
}

// releasedProject has more files than fit the definitions in a snapshot.
const releasedProject = `
x-corebox: {settle: 0s}
services:
  db:
    image: postgres:17
    environment: {POSTGRES_PASSWORD: of-postgres}
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 1s, retries: 90}
    volumes: ["data:/var/lib/postgresql/data"]
  web: {image: "registry.test/shell:1", command: [sleep, "9999"], init: true, volumes: ["uploads:/uploads", "./code:/code:ro"]}
  worker: {image: "registry.test/shell:1", command: [sleep, "9999"], init: true, volumes: ["./code:/code:ro"]}
volumes: {data: {}, uploads: {}}
`

// TestTheBackupsOfRelease070 replaces the programs under an application, first by this version's and then by those of version.Previous,
// without the reboots of a real update and fallback. The workstation always has the release of the node.
func TestTheBackupsOfRelease070(t *testing.T) {
	t.Setenv("COREBOX_TEST_RELEASE", "0.7.0")
	o := newPlainOperator(t, 1)
	n, dir := o.Nodes[0], o.Dir+"/shop"
	t.Setenv("COREBOX_TEST_RELEASE", version.Previous)
	previous, current := sequence.Build(t)+"/corebox", o.Source+"/build/corebox"
	o.pushRestic()
	o.pushPostgresVersion(17)
	o.push("registry.test/shell:1", o.layer(nil), v1.Config{})
	o.Write(o.Dir+"/password", "of-the-whole-cluster\n")
	o.Write(dir+"/compose.yaml", releasedProject)
	o.Write(dir+"/code/index", string(make([]byte, 27e6)))
	n.Run("mkdir /var/snapshots")

	sql := func(statement string) string {
		return o.appctl(dir, "exec", "db", "psql", "-U", "postgres", "-XAtq", "-c", statement)
	}
	write := func(text string) {
		sql("update notes set note = '" + text + "'")
		o.appctl(dir, "exec", "web", "sh", "-c", "echo "+text+" >/uploads/note")
	}
	requireData := func(text string) {
		require.Equal(o.T, text+"\n", sql("select note from notes"))
		require.Equal(o.T, text+"\n", o.appctl(dir, "exec", "web", "cat", "/uploads/note"))
		require.Equal(o.T, "27000000\n", o.appctl(dir, "exec", "worker", "stat", "-c", "%s", "/code/index"))
	}
	latest := func() string {
		var all []facts.Snapshot
		o.Check(json.Unmarshal([]byte(o.appctl(dir, "snapshots", "db", "-o", "json")), &all))
		return slices.MaxFunc(all, func(a, b facts.Snapshot) int { return a.Time.Compare(b.Time) }).ID
	}
	changeTo := func(binary, version string) {
		o.binary = binary
		o.Host("cp", binary, n.Dir+"/var/corebox-"+version)
		n.Run(`mount --bind /var/corebox-` + version + ` "$(realpath /usr/bin/noded)"; systemctl restart boxd kvd noded; box group compose boot`)
		require.Equal(o.T, o.Host("sha256sum", binary)[:64], n.Run("sha256sum /usr/bin/noded")[:64])
		n.AwaitLines(1, " healthy +voter", "nodectl nodes")
	}
	setting := []string{"backups", "/var/snapshots", "--password-file", o.Dir + "/password", "--schedule", rarely}

	var first, second string
	o.Step("release 0.7.0 takes a backup", func() {
		o.appctl(dir, "deploy", "--yes")
		sql("create table notes as select 'none' as note")
		write("first")
		o.appctl(dir, setting...)
		first = latest()
	})
	o.Step("this release takes another, and restores both", func() {
		changeTo(current, "current")
		require.Contains(o.T, o.appctl(dir, "backups"), "keeps all of the last 48 hours, 7 daily")
		write("second")
		require.NotContains(o.T, o.appctl(dir, setting...), "fewer snapshots")
		second = latest()
		require.NotEqual(o.T, first, second)
		o.appctl(dir, "restore", "--snapshot", first, "--yes")
		requireData("first")
		o.appctl(dir, "restore", "--snapshot", second, "--yes")
		requireData("second")
	})
	o.Step("the previous release runs the application, and restores that backup", func() {
		write("third")
		changeTo(previous, "previous")
		requireData("third")
		o.appctl(dir, "restore", "--snapshot", second, "--yes")
		requireData("second")
		require.NotContains(o.T, o.appctl(dir, "backup"), "shrunk")
		o.appctl(dir, "status")
	})
}

func TestRecoverAClusterOfRelease080(t *testing.T)  { recoverAClusterOf(t, "0.8.0") }
func TestRecoverAClusterOfRelease090(t *testing.T)  { recoverAClusterOf(t, "0.9.0") }
func TestRecoverAClusterOfRelease0100(t *testing.T) { recoverAClusterOf(t, "0.10.0") }

// recoverAClusterOf has two labs, one after the other. Only the destination and the applications' image
// outlast the first, so restic's tag has another digest.
func recoverAClusterOf(t *testing.T, release string) {
	archive := t.TempDir() + "/layer.tar"
	var old *estate
	var saved string
	hasSaved := t.Run("the release saves", func(t *testing.T) {
		t.Setenv("COREBOX_TEST_RELEASE", release)
		old = newEmptyEstate(t, new(destination), nil)
		old.settle()
		for _, step := range []string{"misdate shop ahead", "backup shop", "backup blog", "deploy wiki 2 0", "stop blog", "write shop"} {
			old.Check(old.Do(step))
		}
		require.Empty(t, old.violations)
		var err error
		saved, err = old.save()
		old.Check(err)
		layer, err := old.image.Uncompressed()
		old.Check(err)
		content, err := io.ReadAll(layer)
		old.Check(err)
		old.Check(layer.Close())
		old.Write(archive, string(content))
	})
	require.True(t, hasSaved)

	t.Setenv("COREBOX_TEST_RELEASE", "")

	w := newEmptyEstate(t, old.destination, old.layerOf(archive))
	w.tenants, w.born, w.secret, w.step = old.tenants, old.born, old.secret, "restore"
	successor, _ := w.successorOf(nil, "new", false)
	w.members = append(w.members, successor)
	for _, each := range w.tenants {
		each.node = successor
	}
	r := &rescue{estate: w, successor: successor, words: restoreOn(successor), lost: w.all(), clusterSnapshot: saved}
	r.goBack()
	w.Check(r.run("once"))
	w.Check(w.Do("backup shop"))
	w.Check(w.Finish())
}
