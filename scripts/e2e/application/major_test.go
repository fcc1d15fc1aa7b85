//go:build full

package application

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestAMajorVersionOfPostgres upgrades 17 to 18 under writes, and undoes that. The cluster has no backups.
func TestAMajorVersionOfPostgres(t *testing.T) {
	o := newPlainOperator(t, 1)
	o.pushPostgresVersion(17)
	o.pushPostgresVersion(18)
	d, w, n := &database{operator: o, psql: o.conda("postgresql=18.6+pgvector") + "/bin/psql"}, &owner{operator: o}, o.Nodes[0]
	const before, since = "/var/lib/postgresql/data", "/var/lib/postgresql"
	define := func(major int, mounts string) {
		const format = `
x-corebox: {settle: 2s}
services:
  db:
    image: postgres:%d
    environment: {POSTGRES_PASSWORD: of-postgres}
    ports: ["5432:5432"]
    volumes: [%s]
volumes: {data: {}, other: {}}`
		o.Write(w.dir+"/compose.yaml", fmt.Sprintf(format, major, mounts))
	}
	install := func(name, mounts string) {
		w.dir, d.acknowledged = o.Dir+"/"+name, nil
		o.Check(os.Mkdir(w.dir, 0o755))
		define(17, mounts)
		o.appctl(w.dir, "deploy")
		d.query(n, "create table orders (id int primary key); create role clerk login")
		d.query(n, "alter system set work_mem = '7MB'")
	}
	requireVersion := func(major string) {
		require.True(o.T, strings.HasPrefix(d.query(n, "show server_version"), major))
		require.Equal(o.T, "7MB\n1\n", d.query(n, "show work_mem; select count(*) from pg_roles where rolname = 'clerk'"))
		d.requireRows(n)
	}
	upgradeAndUndo := func(mounts string) {
		define(18, mounts)
		stop := d.write()
		defer stop()
		d.awaitWrites()
		o.appctl(w.dir, "deploy", "--upgrade-database", "db", "--yes")
		d.awaitWrites()
		stop()
		requireVersion("18.")
		require.Contains(o.T, o.appctl(w.dir, "deploy"), "unchanged")
		require.Contains(o.T, w.failingAppctl("rollback", "--yes"), "--undo")

		d.acknowledged = d.acknowledged[:10]
		o.appctl(w.dir, "restore", "--undo", "--yes")
		requireVersion("17.")
		o.appctl(w.dir, "rm", "--yes")
	}

	o.Step("it is noticed before anything stops", func() {
		install("same", "data:"+before)
		instance := n.Run("docker ps -q")
		define(18, "data:"+before)
		for _, options := range [][]string{{"--dry-run"}, {"--yes"}, {"--yes", "--upgrade-database", "db"}} {
			refusal := w.failingAppctl(append([]string{"deploy"}, options...)...)
			require.Contains(o.T, refusal, "to "+since+", where the image has its data since version 18, and run 'appctl deploy --upgrade-database db'")
		}
		require.Equal(o.T, instance, n.Run("docker ps -q"))
	})
	o.Step("a dump that does not load leaves the old version running", func() {
		define(18, "data:"+since)
		d.query(n, "create view buffers as select op_bytes from pg_stat_io") // version 18 lacks that column
		require.Contains(o.T, w.failingAppctl("deploy", "--upgrade-database", "db", "--yes"), "the old version runs again on its data")
		requireVersion("17.")
		d.query(n, "drop view buffers")
	})
	o.Step("an interrupt names the way on", func() {
		deploy := o.commandIn(w.dir, "appctl", "deploy", "--upgrade-database", "db", "--yes")
		pipe, err := deploy.StdoutPipe()
		o.Check(err)
		deploy.Stderr = deploy.Stdout
		o.Check(deploy.Start())
		output := ""
		for lines := bufio.NewScanner(pipe); lines.Scan(); output += lines.Text() + "\n" {
			if strings.Contains(lines.Text(), "dumping db") {
				n.Await("same_old-db", "docker ps")
				o.Check(deploy.Process.Signal(os.Interrupt))
			}
		}
		require.Error(o.T, deploy.Wait(), output)
		require.Contains(o.T, output, "if it is still stopped, 'appctl start -p same'")
		o.appctl(w.dir, "start")
		requireVersion("17.")
	})
	o.Step("the same volume", func() { upgradeAndUndo("data:" + since) })
	o.Step("another volume", func() {
		install("another", "data:"+before)
		upgradeAndUndo("other:" + since)
	})
	o.Step("a mount that has moved early", func() {
		install("early", "data:"+before)
		define(17, "data:"+since)
		require.Contains(o.T, o.appctl(w.dir, "deploy", "--yes"), "only with the upgrade to version 18")
		requireVersion("17.")
		define(18, "data:"+since)
		require.Contains(o.T, w.failingAppctl("deploy", "--upgrade-database", "db", "--yes"), "first deploy version 17 with its mount there again")
		define(17, "data:"+before)
		o.appctl(w.dir, "deploy", "--yes")
		upgradeAndUndo("data:" + since)
	})
	o.Step("anonymous volumes", func() {
		install("anonymous", "")
		upgradeAndUndo("")
	})
}
