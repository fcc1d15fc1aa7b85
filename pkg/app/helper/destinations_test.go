//go:build full

package helper_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestNoRepositoryIsCreatedOnTheMountPointOfAMissingDisk(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	disk := v.dir + "/disk"
	setting := strings.Replace(v.setting(), v.dir, disk, 1)
	n.says("mkdir " + disk + "; " + setting)
	n.sh("mv " + disk + " " + disk + "-unmounted; mkdir -p " + disk + "/lost+found")
	n.says(n.deploy("shop", "services: {db: {<<: *app, volumes: [/rows]}}"))
	n.refuses("appctl backup -p shop", disk+" no longer has any repository; mount its disk")
	require.NoDirExists(t, disk+"/shop")

	t.Log("a node also knows the destination from a backup")
	require.NoError(t, os.RemoveAll(n.Root.Path("/var/lib/corebox/backup-destinations")))
	n.says("mv " + disk + "-unmounted/* " + disk + "; appctl backup -p shop")
	require.NoError(t, os.RemoveAll(n.Root.Path("/var/lib/corebox/backup-destinations")))
	n.says("appctl backup -p shop; rm -r " + disk + "/*")
	n.refuses("appctl backup -p shop", "no longer has any repository")
	n.says(setting + "; appctl backup -p shop")
}

func TestNoErrorHasThePasswordOfARESTServer(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	for address, want := range map[string]string{
		"http://me:canary/canary@127.0.0.1:1/":   "the repository's URL is invalid",
		"http://me:canary%zz@127.0.0.1:1/":       "the repository's URL is invalid",
		"http://me:canary@127.0.0.1:port/":       "the repository's URL is invalid",
		"me:canary@127.0.0.1:1/":                 "the repository's URL is invalid",
		"http://127.0.0.1:1/canary@127.0.0.1:1/": "connection refused",
		"http://127.0.0.1:1#canary@127.0.0.1:1/": "cannot use the destination",
		"http://127.0.0.1:1/can^ry@127.0.0.1:1/": "connection refused",
		"http://me:canary@127.0.0.1:1/":          "connection refused",
	} {
		require.NotRegexp(t, "can.*ry@|canary", n.refuses(strings.Replace(v.setting(), v.dir, "'rest:"+address+"'", 1), want), address)
	}
}

func TestABackupStopsNoServiceThatItsPlanKeepsUp(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	deploy := func(live string) {
		n.says(n.deploy("shop", "services: {db: {<<: *app, "+politely+", volumes: [/rows], x-corebox: {backup: {"+v.settings("db")+", live: "+live+"}}}}"))
	}
	assignment, definitions := "."+project.AssignmentPath("shop"), "."+project.DataDir+"/shop/parts"
	deploy("false")
	n.sh("cp -a " + assignment + " assignment; cp -a " + definitions + " parts")
	deploy("true")
	started := n.start("shop-db-1")

	t.Log("the node has the earlier revision, as before its turn in a rollout")
	n.sh("cp -a " + assignment + " later; cp -an parts/. " + definitions + "; cp -a assignment " + assignment)
	n.refuses("appctl backup -p shop", "whose backup would stop the service")
	require.Equal(t, started, n.start("shop-db-1"))
	require.Empty(t, n.sh("ls "+v.dir+"/db"))

	n.says("cp -a later " + assignment + "; appctl backup -p shop")
	require.Equal(t, started, n.start("shop-db-1"))
}
