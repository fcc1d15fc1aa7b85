//go:build full

package application

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestACopyForStaging takes a database to another node, another user and another major version, and back.
func TestACopyForStaging(t *testing.T) {
	o := newPlainOperator(t, 2)
	o.pushRestic()
	o.pushPostgresVersion(17)
	o.pushPostgresVersion(18)
	o.startS3()
	o.Write(o.Dir+"/password", "at-least-12-chars\n")
	o.appctl(o.Dir, "backups", s3Bucket, "--yes", "--password-file", "password", "--env", "AWS_ACCESS_KEY_ID="+s3User, "--env", "AWS_SECRET_ACCESS_KEY="+s3Secret)
	define := func(name, user string, major int, mount string) (dir string) {
		const format = `
x-corebox: {settle: 2s}
services:
  db:
    image: postgres:%d
    environment: {POSTGRES_USER: %s, POSTGRES_PASSWORD: of-%[2]s}
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 1s, start_period: 2m}
    volumes: ['data:%s']
volumes: {data: {}}`
		o.Write(o.Dir+"/"+name+"/compose.yaml", fmt.Sprintf(format, major, user, mount))
		return o.Dir + "/" + name
	}
	query := func(dir, statements string) string {
		const psql = `PGPASSWORD=$POSTGRES_PASSWORD psql -Atq -h 127.0.0.1 -U $POSTGRES_USER -c "$0"`
		return o.appctl(dir, "exec", "db", "sh", "-c", psql, statements)
	}
	shop, staging := define("shop", "shop", 17, "/var/lib/postgresql/data"), define("shop-staging", "staging", 18, "/var/lib/postgresql")
	o.appctl(shop, "deploy", "--node", o.Nodes[0].Name)
	query(shop, "create table orders as select 'first' as item; create role reader; create role clerk in role reader")
	o.appctl(shop, "backup")

	output := o.appctl(staging, "restore", "--from", "shop", "--to", o.Nodes[1].Name)
	require.Contains(t, output, "service db keeps its image postgres:18, and shop had another (postgres:17)")
	require.Contains(t, query(staging, "insert into orders values ('tried'); select string_agg(item, ',') from orders"), "first,tried")
	require.NotContains(t, query(shop, "table orders"), "tried")

	o.Step("a dump that the older version cannot load changes nothing", func() {
		query(staging, "create view modern as select uuidv7()")
		o.appctl(staging, "backup")
		refusal := (&owner{operator: o, dir: shop}).failingAppctl("restore", "--from", "shop-staging", "--yes")
		require.Contains(o.T, refusal, "nothing has changed")
		require.NotContains(o.T, query(shop, "table orders"), "tried")
	})
}
