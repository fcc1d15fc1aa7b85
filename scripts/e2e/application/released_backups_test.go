//go:build full

package application

import (
	"encoding/json"
	"slices"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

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

// TestTheBackupsOfRelease070 replaces the programs under an application, first by this version's and then by those of 0.9.0,
// without the reboots of a real update and fallback. The workstation always has the release of the node.
func TestTheBackupsOfRelease070(t *testing.T) {
	t.Setenv("COREBOX_TEST_RELEASE", "0.7.0")
	o := newPlainOperator(t, 1)
	n, dir := o.Nodes[0], o.Dir+"/shop"
	t.Setenv("COREBOX_TEST_RELEASE", "0.9.0")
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
	o.Step("release 0.9.0 runs the application, and restores that backup", func() {
		write("third")
		changeTo(previous, "previous")
		requireData("third")
		o.appctl(dir, "restore", "--snapshot", second, "--yes")
		requireData("second")
		require.NotContains(o.T, o.appctl(dir, "backup"), "shrunk")
		o.appctl(dir, "status")
	})
}
