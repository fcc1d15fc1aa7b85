//go:build full

package helper_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A journaled is the service db, whose one connection to a mounted SQLite file stays open until it is killed.
type journaled struct {
	*node
	steps int
}

// deployJournaled mounts the file behind a symbolic link of the image.
func deployJournaled(n *node, settings string) *journaled {
	n.says(n.deploy("shop", `
services:
  db:
    image: 127.0.0.1:5000/sqlite:1
    command: [sh, -c, 'rm -f /sql; mkfifo /sql; exec sqlite3 /app/shop.db <>/sql']
    stop_signal: SIGKILL
    volumes: [./shop.db:/app/shop.db]
    x-corebox: {`+settings+`}`) + "--yes")
	return &journaled{node: n}
}

func newJournalLab(v *vault, pragma string) *lab {
	need.Programs(v.t, "sqlite3")
	l := v.newLab()
	l.first.pushPrograms("sqlite:1", "mkdir -p srv/app; ln -s srv/app app", "-c 'ENV PATH=/bin:/usr/bin'", "/usr/bin/sqlite3")
	l.first.sh("mkdir -p shop; sqlite3 shop/shop.db '" + pragma + "; create table orders (id)'")
	return l
}

// do returns when the service's own connection has run some statements.
func (j *journaled) do(statements string) {
	j.steps++
	mark := fmt.Sprint("/tmp/step", j.steps)
	j.await("/sql", "box exec shop-db-1 ls /sql")
	j.inside("db", fmt.Sprintf("printf '%%s\\n' '%s;' '.shell echo finished >%s' >/sql", statements, mark))
	j.await("finished", "box exec shop-db-1 cat "+mark)
}

func (j *journaled) has(want string) {
	j.t.Helper()
	require.Equal(j.t, want+"\nok", j.inside("db", "sqlite3 /app/shop.db '.timeout 9000' 'select count(*) from orders; pragma integrity_check'"))
}

const addOrder = "insert into orders values (1)"

func TestTheLogBesideAMountedDatabaseBelongsToIt(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	l := newJournalLab(v, "pragma journal_mode = wal")
	j := deployJournaled(l.first, "")
	j.do(addOrder)
	require.NotContains(t, j.says(v.setting(), "backed up db"), "in the container")
	j.do(addOrder)
	j.says("appctl restore -p shop --yes")
	j.has("1")
	j.says("appctl restore -p shop --undo --yes")
	j.has("2")

	t.Log("a container that is replaced leaves its commits in the file")
	j.do(addOrder)
	j = deployJournaled(j.node, "backup: {live: true}")
	j.has("3")
	j.do(addOrder)
	j.says("appctl backup -p shop")
	j.do(addOrder)
	j.says("appctl restore -p shop --yes")
	j.has("4")

	t.Log("a service that was killed")
	j = deployJournaled(j.node, "backup: {stop: true}")
	j.do(addOrder)
	j.says("box kill shop-db-1; appctl backup -p shop", "backed up db")
	j.says("appctl restore -p shop --yes")
	j.has("5")

	t.Log("a move")
	j.do(addOrder)
	second := l.join("--label", "role=shop")
	j.says("appctl move -p shop db --to n2 --yes")
	(&journaled{node: second}).has("6")
}

func TestAnUnfinishedTransactionIsInNoSnapshot(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	j := deployJournaled(newJournalLab(v, "pragma journal_mode = delete").first, "")
	j.do(addOrder + "; pragma cache_size = 1; begin; delete from orders; insert into orders select zeroblob(4000) from generate_series(1, 30)")
	j.says(v.setting() + "; appctl restore -p shop --yes")
	j.has("1")
	j.says("appctl restore -p shop --undo --yes")
	j.has("1")
}
