//go:build full

package application

import (
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"
)

// One service writes to a directory that another reads, and it saves a file of the project when it stops.
const sharingProject = `
services:
  app:
    image: registry.test/busybox:1
    command: [sh, -c, "trap 'echo saved >/state.json; exit' TERM; echo photo >/uploads/1; sleep 9999 & wait"]
    volumes: [./uploads:/uploads, ./state.json:/state.json]
  web:
    image: registry.test/busybox:1
    command: [sleep, "9999"]
    init: true
    volumes: [./uploads:/uploads:ro]
`

func TestTheFilesOfAProjectThatMovesIn(t *testing.T) {
	o := newPlainOperator(t, 1)
	old, dir := o.startOldHost(), o.Dir+"/shop"
	o.push("registry.test/busybox:1", o.layer(nil), v1.Config{})
	o.Write(dir+"/compose.yaml", sharingProject)
	o.Write(dir+"/state.json", "{}")
	o.Host("sh", "-c", `tar -c -C "$0" shop | "$0/bin/ssh" -q "$1" tar -x`, o.Dir, oldLogin)
	old.run("cd shop; docker compose up -d --quiet-pull")
	old.await("photo", "cat shop/uploads/1")
	moveIn := []string{"deploy", "--adopt", oldLogin, "--yes"}

	output, err := o.commandIn(dir, append([]string{"appctl"}, moveIn...)...).CombinedOutput()
	require.Error(t, err, "%s", output)
	require.Regexp(t, "(?s)stopping the project.*runs on .* again.*state.json differs", string(output))

	o.Write(dir+"/state.json", "saved\n")
	o.Write(dir+"/compose.yaml", sharingProject+"  cache: {image: registry.test/busybox:1, command: [sleep, '9999'], init: true, volumes: [./cache:/cache]}")
	require.Contains(t, o.appctl(dir, append(moveIn, "--rehearse")...), "nothing for ./cache of cache, which keeps")
	o.appctl(dir, "exec", "cache", "touch", "/cache/rehearsal")
	old.run("docker exec shop-app-1 sh -c 'echo later >/uploads/2'")
	o.appctl(dir, moveIn...)
	require.Equal(t, "later\n", o.appctl(dir, "exec", "web", "cat", "/uploads/2"))
	require.Empty(t, o.appctl(dir, "exec", "cache", "ls", "/cache"))
}

func TestTheLogOfADatabaseMovesIn(t *testing.T) {
	o := newPlainOperator(t, 1)
	old, dir := o.startOldHost(), o.Dir+"/shop"
	o.push("registry.test/busybox:1", o.layer(nil), v1.Config{})
	o.Write(dir+"/compose.yaml", `services: {app: {image: "registry.test/busybox:1", command: [sleep, "9999"], init: true, volumes: [./shop.db:/shop.db]}}`)
	o.Host("sh", "-ec", `cd "$0"; sqlite3 live.db 'pragma journal_mode = wal; create table orders (id); pragma wal_checkpoint; insert into orders values (1), (2)' \
		'.shell cp live.db shop/shop.db; cp live.db-wal log'
		tar -c shop log | bin/ssh -q "$1" tar -x`, o.Dir, oldLogin)
	old.run("cd shop; docker compose up -d --quiet-pull; docker cp ../log shop-app-1:/shop.db-wal")
	o.appctl(dir, "deploy", "--adopt", oldLogin, "--yes")
	o.appctl(dir, "cp", "app:/shop.db", o.Dir+"/moved.db")
	require.Contains(t, o.Host("sqlite3", o.Dir+"/moved.db", "select count(*) from orders"), "2")
}
