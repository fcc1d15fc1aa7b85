//go:build full

package helper_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFilesStayWithTheirOwner(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	l := v.newLab()
	n := l.first
	n.WriteFile("/shop/config.json", "of the project")
	n.WriteFile("/shop/html/index", "page")
	n.WriteFile("/shop/html/old", "page")
	n.deploy("shop", `
services:
  web: {<<: *app, volumes: [./html:/html]}
  pad: {<<: *app, volumes: [./config.json:/config.json]}
  box: {<<: *app, volumes: [/uploads]}`)
	n.says("cd shop; appctl deploy --yes") // which keeps the project on one node when another joins

	t.Log("a backup of static files says nothing about lost data")
	n.says(v.setting(), "backed up web")
	require.NotContains(t, n.says("cd shop; echo new >html/index; appctl deploy --yes"), "service web has written no data")

	t.Log("a move takes a mounted file along, and keeps what was meant for a volume")
	n.says("echo copied >/new.json; appctl cp -p shop /new.json pad:/config.json")
	n.inside("box", "busybox mkdir -p /app/uploads; echo photo >/app/uploads/cat")
	second := l.join()
	n.refuses("appctl move -p shop --yes --to "+second.Name, "/app/uploads in the container of box", "--empty-volumes box")
	n.says("appctl move -p shop --yes --empty-volumes box --to " + second.Name)
	require.Equal(t, "copied", second.inside("pad", "cat /config.json"))
	n.says("appctl leftovers -p shop", "the files of a container of box")

	t.Log("static files are still the project's")
	n.says("cd shop; rm html/old; appctl deploy --yes")
	require.Equal(t, "/html/index", second.inside("web", "echo /html/*"))
}
