//go:build full

package helper_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTheDestinationIsEnough(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	l := v.newLab()
	n := l.first
	const services = "services: {web: {<<: *app, environment: {KEY: '${KEY}'}, volumes: ['photos:/photos"
	const rest = "']}}\nvolumes: {photos: {}}"
	n.WriteFile("/shop/.env", "KEY='pa$sword'\n")
	n.says(n.deploy("shop", services+rest))
	n.sh("box exec shop-web-1 sh -c 'echo picture >/photos/first'")
	n.says(n.deploy("shop", services+":ro"+rest))

	t.Log("the plan has the image, and the backups get it")
	n.says(v.setting(), "127.0.0.1:5000/app:1 shop", "images from registries: 1 saved")

	t.Log("the export deploys unchanged")
	n.says("appctl export -p shop copy", "a deploy of it changes nothing")
	n.says("cat copy/.env", "KEY='pa$sword'")
	n.says("cd copy; appctl deploy 2>&1", "no service changes")

	t.Log("a restore needs neither the registry nor the node's image, and brings back a volume that is only read")
	n.says("appctl stop -p shop --yes 2>&1")
	l.private.Store(true)
	n.sh("rm $(box volume inspect -f '{{.Mountpoint}}' shop_photos)/first; image=$(box inspect -f '{{.Image}}' shop-web-1); box rm -f shop-web-1; box rmi -f $image")
	require.NoError(t, os.RemoveAll(filepath.Join(n.Root.Path(project.BlobDir), "shop")))
	n.says("appctl restore -p shop --yes --no-backup 2>&1")
	n.says("appctl start -p shop --yes 2>&1")
	n.says("box exec shop-web-1 cat /photos/first", "picture")
}

func TestAMoveNeedsNeitherTheRegistryNorBackups(t *testing.T) {
	t.Parallel()
	l := newLab(t, "role=shop")
	n, second := l.first, l.join()
	n.deploy("shop", "services: {web: {<<: *app, stop_grace_period: 1s, volumes: ['data:/data']}}\nvolumes: {data: {}}")
	n.says("cd shop; appctl deploy --yes --node " + n.Name + " 2>&1")
	n.inside("web", "echo row >/data/rows")
	l.private.Store(true)
	n.says("appctl move -p shop --yes --to " + second.Name + " 2>&1")
	require.Equal(t, "row", strings.TrimSpace(second.inside("web", "cat /data/rows")))
}

func TestAVolumeThatIsOnlyReadComesBackBesideADump(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	const services = "services: {db: {<<: *app, " + politely + ", x-corebox: {backup: {dump: cat /data/rows, restore: tee /data/rows}}, volumes: ['data:/data', 'photos:/photos"
	const rest = "']}}\nvolumes: {data: {}, photos: {}}"
	n.says(n.deploy("shop", services+rest))
	n.inside("db", "echo row >/data/rows; echo picture >/photos/first")
	n.says(n.deploy("shop", services+":ro"+rest))
	n.says(v.setting())
	n.says("appctl backup -p shop 2>&1")
	n.sh("rm $(box volume inspect -f '{{.Mountpoint}}' shop_photos)/first")
	n.inside("db", "echo later >/data/rows")
	n.says("appctl restore -p shop --yes --no-backup 2>&1")
	require.Equal(t, "row\npicture", strings.TrimSpace(n.inside("db", "cat /data/rows /photos/first")))
}
