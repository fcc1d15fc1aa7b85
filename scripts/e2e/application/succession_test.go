package application

import (
	"os"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// This file has the short versions of replace_test.go and install_restore_test.go.

// The volume and the directory are places that a deploy requires, and that the next server lacks.
const placesProject = `x-corebox: {settle: 0s}
services:
  db:
    image: registry.test/busybox:1
    init: true
    restart: always
    command: [sleep, "9999"]
    volumes: ["data:/data", "outer:/outer", {type: bind, source: /srv/strict, target: /strict, bind: {create_host_path: false}}]
volumes: {data: , outer: {external: true}}
`

// newSavedShop returns a cluster of one node, with backups in its /srv/backups, and a second server that is in no cluster.
func newSavedShop(t *testing.T) (o *operator, old, next *lab.Node) {
	need.Programs(t, "/usr/bin/restic")
	o = &operator{binary: need.Build(t) + "/corebox", site: newSite(lab.New(t))}
	o.useSSH()
	old, next = o.addNode(), o.addNode()
	for _, n := range o.Nodes {
		o.provision(n)
		o.Check(os.MkdirAll(n.Dir+"/var/srv/backups", 0o700))
		n.PowerOn()
	}
	o.push("registry.test/busybox:1", o.layer(nil), v1.Config{})
	o.push("restic/restic:0.20.0", o.layer(nil, "/usr/bin/restic"), v1.Config{})
	o.Boot()
	for _, n := range o.Nodes {
		n.Await("", "systemctl is-active sshd")
	}
	o.mustNodectl("install", "--yes", "root@"+old.Address)
	old.Run("mkdir /srv/strict; docker volume create outer")
	o.Write(o.Dir+"/shop/compose.yaml", placesProject)
	o.Write(o.Dir+"/password", "of-all-the-backups")
	o.appctl(o.Dir+"/shop", "deploy")
	o.writeRows("saved")
	o.appctl(o.Dir, "backups", "/srv/backups", "--yes", "--password-file", o.Dir+"/password")
	return o, old, next
}

func (o *operator) writeRows(row string) {
	o.appctl(o.Dir+"/shop", "exec", "db", "sh", "-c", "echo "+row+" | tee /data/f /outer/f /strict/f")
}

func (o *operator) requireRows(row string) {
	o.T.Helper()
	require.Equal(o.T, []string{row, row, row}, strings.Fields(o.appctl(o.Dir+"/shop", "exec", "db", "cat", "/data/f", "/outer/f", "/strict/f")))
}

func TestReplaceTheOnlyNode(t *testing.T) {
	o, old, next := newSavedShop(t)
	o.writeRows("later")
	o.Host("cp", "-a", old.Dir+"/var/srv/backups", next.Dir+"/var/srv/")
	require.Contains(t, o.mustNodectl("replace", old.Name, "root@"+next.Address, "--yes"), "node2 has replaced node1")
	old.CutPower()
	o.requireRows("later")
	require.NotContains(t, o.mustNodectl("nodes")+o.mustNodectl("context", "list"), old.Address)
	require.Contains(t, o.appctl(o.Dir, "backups"), "the cluster itself: saved")
}

func TestRestoreTheOnlyNode(t *testing.T) {
	o, old, next := newSavedShop(t)
	o.Host("cp", "-a", old.Dir+"/var/srv/backups", next.Dir+"/var/srv/")
	restore := []string{"install", "--restore", "/srv/backups", "--password-file", o.Dir + "/password", "--yes", "root@" + next.Address}
	output, err := o.nodectl(restore...)
	require.Error(t, err, output)
	require.Contains(t, output, "the old cluster still answers")

	old.CutPower()
	output = o.mustNodectl(restore...)
	t.Log(output)
	require.Regexp(t, `(?s)shop: taking a backup.*\nshop is back\n$`, output)
	require.NotContains(t, output, "warning")
	o.requireRows("saved")

	o.writeRows("later")
	o.mustNodectl(restore...)
	o.requireRows("later")
}

func (o *operator) mustNodectl(args ...string) string {
	o.T.Helper()
	output, err := o.nodectl(args...)
	require.NoError(o.T, err, output)
	return output
}
