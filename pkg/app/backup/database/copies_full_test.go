//go:build full

package database

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// oddPassword is in the file "password" of a server's directory.
const oddPassword = `it's \' "odd"; --\`

func (h *host) becomeCopy(env ...string) {
	h.env, h.isCopy = env, true
	require.NoError(h.t, os.WriteFile(h.dir+"/password", []byte(oddPassword), 0o644))
}

func TestACopyOfPostgresHasTheAccountOfItsVariables(t *testing.T) {
	start := func(user string) *host {
		return serve(t, `as='setpriv --reuid postgres --regid postgres --clear-groups'; $as initdb --no-sync -U '`+user+`' data
			exec $as postgres -D data -k "$PWD" -c listen_addresses= -c fsync=off`)
	}
	const psql, copied = `psql -XAtq -v ON_ERROR_STOP=1 -h "$PWD" `, `-U 'my copy' `
	h := start("shop")
	h.sh(psql + "-U shop postgres -c 'create database shop' -c 'create database blog' -c 'create role reader; create role clerk in role reader; create table t as select 1'")
	h.sh(psql + "-U shop shop -c 'create table t as select 2' -c '\\c blog' -c 'create table t as select 3'")
	var other *host
	for _, c := range []struct{ from, to, row string }{{"shop", "Staging", "2"}, {"shop", "blog", "3"}, {"postgres", "first", "1"}, {"gone", "shop", "2"}, {"shop", "empty", "2"}} {
		h.env = []string{"POSTGRES_USER=shop", "POSTGRES_DB=" + c.from}
		other = start("my copy")
		other.becomeCopy(`POSTGRES_USER=my copy`, "POSTGRES_PASSWORD="+oddPassword, "POSTGRES_DB="+c.to)
		if c.to == "empty" {
			other.sh(psql + copied + "postgres -c 'create database empty'")
		}
		h.copyTo(other)
		require.Equal(t, c.row, other.sh(psql+copied+c.to+" -c 'table t'"), c)
		other.sh(psql + copied + "postgres -c 'select 1'")
	}
	other.sh("echo local all all scram-sha-256 >data/pg_hba.conf;" + psql + copied + "postgres -c 'select pg_reload_conf()'")
	require.Eventually(t, func() bool { return other.command("sh", "-c", psql+copied+"-w -l").Run() != nil }, time.Minute, 50*time.Millisecond)
	other.sh("PGPASSWORD=$(cat password) " + psql + copied + "-w -l")
}

func TestACopyOfMySQLHasTheAccountOfItsVariables(t *testing.T) {
	const options = ` --no-defaults --user=root --datadir="$PWD/data"`
	for _, c := range []struct {
		server, setUp, client string
		packages              []string
	}{
		{"mariadbd", "mariadb-install-db --skip-test-db" + options, "mariadb", nil},
		{"mysqld", "mysqld" + options + " --initialize-insecure", "mysql", []string{"mysql-server=9.6.0", "mysql-client=9.6.0"}},
	} {
		t.Run(c.server, func(t *testing.T) {
			script := c.setUp + "; exec " + c.server + options + ` --socket="$PWD/socket" --skip-networking --loose-mysqlx=OFF`
			h, other, client := serve(t, script, c.packages...), serve(t, script, c.packages...), c.client+" --no-defaults -N -S socket "
			h.sh(client + `-e "create database shop; create user clerk identified by 'real'; grant all on shop.* to clerk; alter user root@localhost identified by 'real'"`)
			h.sh(client + "-u clerk -preal shop -e 'create table t select 7; create view v as select * from t'")
			h.env = []string{"MYSQL_ROOT_PASSWORD=real", "MYSQL_USER=clerk", "MYSQL_DATABASE=shop"}
			other.sh(client + `-e "alter user root@localhost identified by 'own'"`)
			for _, names := range [][2]string{{"tester", "staging"}, {"clerk", "shop"}} {
				other.becomeCopy("MYSQL_ROOT_PASSWORD=own", "MYSQL_USER="+names[0], "MYSQL_PASSWORD="+oddPassword, "MYSQL_DATABASE="+names[1])
				h.copyTo(other)
				other.sh("MYSQL_PWD=own " + client + "-e 'flush privileges'")
				require.Equal(t, "7", other.sh("MYSQL_PWD=$(cat password) "+client+"-u "+names[0]+" "+names[1]+" -e 'select * from v'"))
			}
		})
	}
}
