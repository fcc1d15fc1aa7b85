//go:build full

package application

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestADumpIsRestoredWhereTheFilesDoNotFit has a database that is mostly deleted rows. With one mount the node knows
// that in advance, and with two it finds out during the download.
func TestADumpIsRestoredWhereTheFilesDoNotFit(t *testing.T) {
	const file = `
x-corebox: {settle: 0s}
services:
  db:
    image: postgres:17
    command: [postgres, -c, autovacuum=off, -c, wal_level=minimal, -c, max_wal_senders=0, -c, max_wal_size=32MB, -c, min_wal_size=32MB]
    environment: {POSTGRES_PASSWORD: of-postgres}
    volumes: [/var/small/db:/var/lib/postgresql/data%s]
    x-corebox: {backup: {trial: off}}`
	o := newPlainOperator(t, 1)
	n, dir := o.Nodes[0], o.Dir+"/shop"
	o.pushRestic()
	o.pushPostgresVersion(17)
	n.Run("mkdir /var/snapshots /var/small; mount -t tmpfs -o size=700m small /var/small")
	o.Write(o.Dir+"/password", "of-the-whole-cluster")
	o.appctl(o.Dir, "backups", "/var/snapshots", "--password-file", "password", "--schedule", rarely)
	query := func(statements string) string {
		n.Await("", "docker exec shop-db-1 pg_isready -h 127.0.0.1")
		return o.appctl(dir, "exec", "db", "psql", "-Atq", "-U", "postgres", "-c", statements)
	}
	leave := func(mebibytes int) {
		n.Run(fmt.Sprintf("cd /var/small; rm -rf filler *.replaced; dd if=/dev/zero of=filler bs=1M || true; truncate -s -%dM filler", mebibytes))
	}
	for _, c := range []struct{ name, mounts, failure string }{
		{"one mount", "", "the data needs"},
		{"two mounts", ", /var/small/uploads:/uploads", "is nearly full"},
	} {
		o.Step(c.name, func() {
			n.Run("rm -f /var/small/filler")
			o.Write(dir+"/compose.yaml", fmt.Sprintf(file, c.mounts))
			o.appctl(dir, "deploy", "--yes")
			query("CREATE TABLE orders AS SELECT id, repeat('x', 1900) AS note FROM generate_series(1, 100000) AS id; DELETE FROM orders WHERE id < 100000")
			o.appctl(dir, "backup", "--accept-size")
			query("DROP TABLE orders")
			query("CHECKPOINT")

			leave(80)
			refusal := (&owner{operator: o, dir: dir}).failingAppctl("restore", "--yes")
			require.Contains(o.T, refusal, "nothing has changed: node1: not enough free space")
			require.NotContains(o.T, refusal, "--accept-incomplete")

			leave(200)
			output := o.appctl(dir, "restore", "--yes")
			require.Contains(o.T, output, c.failure)
			require.Contains(o.T, output, "from its dump, because the files do not fit the disk")
			require.Contains(o.T, query("SELECT id FROM orders; DROP TABLE orders"), "100000")
		})
	}
}
