//go:build full

package application

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const copiesProject = `
x-corebox: {settle: 0s}
services:
  db:
    image: postgres:17
    environment: {POSTGRES_PASSWORD: %s}
    volumes: [data:/var/lib/postgresql/data]
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 1s, retries: 90}
    x-corebox: {backup: {%s}}
volumes: {data: {}}
`

// TestEachCopyOfADatabaseStandsInForTheOther takes Postgres through the failures of its files and of its dump.
func TestEachCopyOfADatabaseStandsInForTheOther(t *testing.T) {
	o := newOperatorWithS3(t)
	o.pushPostgresVersion(17)
	w := &owner{operator: o, dir: o.Dir + "/shop"}
	appctl := func(args ...string) string { return o.appctl(w.dir, args...) }
	deploy := func(password, backup string) {
		o.Write(w.dir+"/compose.yaml", fmt.Sprintf(copiesProject, password, backup))
		appctl("deploy", "--yes")
	}
	sql := func(statement string) string {
		return strings.TrimSpace(appctl("exec", "db", "psql", "-U", "postgres", "-XAtqc", statement))
	}
	inData := func(script string) { appctl("exec", "db", "sh", "-ec", "cd /var/lib/postgresql/data; "+script) }
	backUp := func() (output, id string) {
		output = appctl("backup")
		return output, regexp.MustCompile(`as snapshot (\w+)`).FindStringSubmatch(output)[1]
	}
	restore := func(options ...string) string {
		sql("DELETE FROM orders")
		output := appctl(append([]string{"restore", "--yes"}, options...)...)
		require.Equal(o.T, "1000", sql("SELECT count(*) FROM orders"))
		return output
	}
	deploy("the-first-one", "trial: weekly")
	sql("CREATE TABLE orders AS SELECT generate_series(1, 1000) n")
	_, first := backUp()

	o.Step("unlogged tables get the rows of the dump, even if the rest of that does not load", func() {
		sql("CREATE UNLOGGED TABLE cache AS SELECT 1 n")
		sql("CREATE FUNCTION holds() RETURNS bool LANGUAGE sql AS 'SELECT true'; ALTER TABLE orders ADD CHECK (holds())")
		sql("CREATE OR REPLACE FUNCTION holds() RETURNS bool LANGUAGE sql AS 'SELECT false'")
		backUp()
		output := restore()
		require.Regexp(o.T, `(?s)from its files.*have the rows of the dump.*\["postgres.cache"\]`, output)
		require.NotContains(o.T, output, "come back empty")
		require.Equal(o.T, "1", sql("TABLE cache"))
		sql("DROP TABLE cache; DROP FUNCTION holds CASCADE")
	})
	o.Step("files that do not start leave it to the dump", func() {
		inData("mv pg_notify pg_notify.away") // a running server does not miss it
		backUp()
		require.Regexp(o.T, `(?s)cannot restore db from its files.*from its dump, because the files do not work.*begun before the backup's pause`, restore())
	})
	o.Step("a damaged page fails only the dump, and is a problem", func() {
		file := sql("CREATE TABLE rotten AS SELECT generate_series(1, 1000); SELECT pg_relation_filepath('rotten')")
		appctl("restart", "--yes")
		inData("yes | dd of=" + file + " bs=8192 count=1 conv=notrunc")
		output, _ := backUp()
		require.Contains(o.T, output, "its dump has failed")
		o.Nodes[0].Await("damaged pages", "nodectl problems || true")
		require.Regexp(o.T, `may have damaged pages; the last dump is \w+ older`, restore())
		sql("DROP TABLE rotten")
		output, _ = backUp()
		require.NotContains(o.T, output, "warning")
	})
	o.Step("the present password wins over that of a snapshot", func() {
		sql("ALTER USER postgres PASSWORD 'the-second-one'")
		deploy("the-second-one", "trial: weekly")
		require.Regexp(o.T, `(?s)gets the password of the present variables.*from its files`, restore("--data-only", "--snapshot", first))
		appctl("exec", "db", "sh", "-c", "PGPASSWORD=the-second-one psql -h 127.0.0.1 -U postgres -c 'SELECT 1'")
	})
	o.Step("a dump that is the only copy is loaded, or is unproved", func() {
		deploy("the-second-one", "live: true")
		for range 2 {
			output, _ := backUp()
			require.Regexp(o.T, `(?s)as a dump of Postgres; its files are left out.*restored on trial`, output)
		}
		deploy("the-second-one", `live: true, trial: "off"`)
		sql("CREATE FUNCTION holds() RETURNS bool LANGUAGE sql AS 'SELECT true'; CREATE TABLE a_lost (n int CHECK (holds())); INSERT INTO a_lost VALUES (1)")
		sql("CREATE OR REPLACE FUNCTION holds() RETURNS bool LANGUAGE sql AS 'SELECT false'")
		output, _ := backUp()
		require.Contains(o.T, output, "the snapshot is unproved")
		require.Regexp(o.T, `(?s)--accept-incomplete loads all that it can.*has passed`, w.failingAppctl("restore", "--yes"))
		require.Contains(o.T, restore("--accept-incomplete"), "not loaded: COPY public.a_lost")
	})
	o.Step("a scheduled backup between the dumps restores too", func() {
		deploy("the-second-one", `schedule: "* * * * *"`)
		sql("DROP TABLE a_lost")
		backUp()
		o.Nodes[0].Await("saved as the files of Postgres", "appctl status -p shop")
		deploy("the-second-one", "trial: weekly")
		require.Contains(o.T, restore("--data-only"), "from its files")
		appctl("cp", "--snapshot", "latest", "--dump", "db", "dump.sql")
		require.Contains(o.T, o.Read(w.dir+"/dump.sql"), "COPY public.orders")
	})
}

// TestADumpTakesOverFromFilesThatCannotBeCopied has a table that needs a flush, for which the login lacks the privilege.
func TestADumpTakesOverFromFilesThatCannotBeCopied(t *testing.T) {
	o := newOperatorWithS3(t)
	o.pushMariaDB()
	dir := o.Dir + "/shop"
	o.Write(dir+"/compose.yaml", o.Read("testdata/databases/mariadb.yaml"))
	o.Write(dir+"/writer.sh", o.Read("testdata/databases/writer.sh"))
	o.appctl(dir, "deploy")
	o.keys(dir, `acknowledged (key-\S+)`, "logs", "client")
	sql := func(statement string) string {
		return o.appctl(dir, "exec", "client", "mariadb", "-h", "db", "-u", "clerk", "shop", "-Ne", statement)
	}
	sql("CREATE TABLE delayed_keys (n int PRIMARY KEY) ENGINE MyISAM DELAY_KEY_WRITE 1; INSERT INTO delayed_keys VALUES (4711)")
	require.Regexp(t, `(?s)as a dump of MariaDB; its files are left out.*restored on trial`, o.appctl(dir, "backup"))
	sql("DELETE FROM delayed_keys")
	require.Contains(t, o.appctl(dir, "restore", "--yes"), "from its dump")
	require.Contains(t, sql("SELECT n FROM delayed_keys"), "4711")
}
