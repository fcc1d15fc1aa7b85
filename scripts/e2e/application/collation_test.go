//go:build full

package application

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPostgresGetsAnotherCollationLibrary moves the tag of Postgres between two builds whose versions of ICU sort new characters differently.
func TestPostgresGetsAnotherCollationLibrary(t *testing.T) {
	const (
		file = `
x-corebox: {settle: 0s}
services:
  db:
    image: postgres:17
    restart: always
    environment: {POSTGRES_PASSWORD: of-postgres}
    volumes: [data:/var/lib/postgresql/data]
volumes: {data: {}}`
		keys   = "SELECT chr(i) c FROM generate_series(33, 205000) i WHERE i NOT BETWEEN 55296 AND 57343 AND (i < 5000 OR i % 20 = 0)"
		missed = "SET enable_seqscan = off; SET enable_hashjoin = off; SET enable_mergejoin = off; " +
			"SELECT count(*) FROM (" + keys + ") s WHERE NOT EXISTS (SELECT FROM t WHERE k = c)"
		unique = "UPDATE pg_index SET indisunique = %t WHERE indexrelid = 't_pkey'::regclass"
	)
	o := newPlainOperator(t, 1)
	w := &owner{operator: o, dir: o.Dir + "/shop"}
	o.pushRestic()
	o.Write(w.dir+"/compose.yaml", file)
	publish := func(icu int) { o.pushPostgresOf(o.conda(fmt.Sprint("postgresql=17+icu=", icu)), 17) }
	queryIn := func(database, statements string) string {
		o.Nodes[0].Await("", "docker exec shop-db-1 pg_isready -h 127.0.0.1")
		return o.appctl(w.dir, "exec", "db", "psql", "-XAtq", "-U", "postgres", "-d", database, "-c", statements)
	}
	query := func(statements string) string { return queryIn("app", statements) }
	mustRebuild := func(args ...string) {
		require.Contains(o.T, o.appctl(w.dir, args...), "has rebuilt 1 of its indexes")
		require.Equal(o.T, "0\n", query(missed), "with no warning of a mismatch")
	}
	addDuplicate := func() {
		query(fmt.Sprintf(unique, false))
		query("INSERT INTO t VALUES ('a')")
		query(fmt.Sprintf(unique, true))
	}
	const deleteDuplicate = "SET enable_indexscan = off; SET enable_bitmapscan = off; DELETE FROM t WHERE ctid = (SELECT max(ctid) FROM t WHERE k = 'a')"
	namesIndex := regexp.MustCompile(`collation library.*public\.t_pkey.*duplicates`)

	publish(75)
	o.appctl(w.dir, "deploy", "--yes")
	queryIn("postgres", "CREATE DATABASE app LOCALE_PROVIDER icu ICU_LOCALE 'en' TEMPLATE template0")
	query("CREATE TABLE t (k text PRIMARY KEY); INSERT INTO t " + keys)

	o.Step("a deploy without backups", func() {
		publish(78)
		mustRebuild("deploy", "--pull", "--yes")
	})
	o.Step("duplicates are a problem until they are gone", func() {
		addDuplicate()
		publish(75)
		require.Regexp(o.T, namesIndex, w.failingAppctl("deploy", "--pull", "--yes"))
		o.Nodes[0].Await("public.t_pkey", "appctl status -p shop || true")
		o.Nodes[0].Await("appctl start -p shop", "nodectl problems || true")
		query(deleteDuplicate)
		mustRebuild("start")
		o.Nodes[0].AwaitLines(0, "collation", "nodectl problems || true")
	})
	o.Check(os.Mkdir(o.Nodes[0].Dir+"/var/snapshots", 0o700))
	o.Write(o.Dir+"/password", "of-the-whole-cluster")
	o.appctl(o.Dir, "backups", "/var/snapshots", "--password-file", "password", "--schedule", rarely, "--no-backup")
	o.Step("a transaction goes back from duplicates", func() {
		addDuplicate()
		publish(78)
		require.Regexp(o.T, namesIndex, w.failingAppctl("deploy", "--pull", "--yes"))
		require.Equal(o.T, "0\n", query(missed))
		query(deleteDuplicate)
	})
	o.Step("a transaction", func() { mustRebuild("deploy", "--pull", "--yes") })
	o.Step("a restore of what the earlier image has written", func() {
		require.Contains(o.T, o.appctl(w.dir, "restore", "--data-only", "--yes"), "from its dump")
		require.Equal(o.T, "0\n", query(missed))
	})
	o.Step("a restore of files whose indexes were never rebuilt", func() {
		query("UPDATE pg_database SET datcollversion = '153.14' WHERE datname = 'app'")
		o.appctl(w.dir, "backup")
		require.Contains(o.T, o.appctl(w.dir, "restore", "--yes"), "from its files")
		require.Equal(o.T, "0\n", query(missed), "with no warning of a mismatch")
	})
}
