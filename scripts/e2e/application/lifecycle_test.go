package application

import (
	"os"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// TestDeployMoveBackUpAndRestore follows a service's data through the commands that an operator types.
func TestDeployMoveBackUpAndRestore(t *testing.T) {
	need.Programs(t, "/usr/bin/restic")
	o := &operator{binary: need.Build(t) + "/corebox", site: newSite(lab.New(t))}
	first, second := o.addNode(), o.addNode()
	for _, n := range o.Nodes {
		o.Check(os.Mkdir(n.Dir+"/var/snapshots", 0o700))
		n.PowerOn()
	}
	o.push("registry.test/busybox:1", o.layer(nil), v1.Config{})
	o.push("restic/restic:0.18.1", o.layer(nil, "/usr/bin/restic"), v1.Config{})
	o.Boot()
	o.FormCluster(1)
	first.Await("", "nodectl settings --heartbeat 10s") // a busy host must not make a node count as down
	first.Await("", "rm -rf /var/credentials; nodectl credentials workstation --role operator --dir /var/credentials")
	first.AwaitLines(2, `\bhealthy`, "nodectl nodes")
	o.Write(o.Dir+"/shop/compose.yaml", o.Read("testdata/lifecycle.yaml"))
	o.Write(o.Dir+"/shop/.env", "BACKUP_PASSWORD=of-restic\n")

	nodectl := func(args ...string) {
		output, err := o.nodectl(args...)
		require.NoError(o.T, err, output)
		o.T.Log(output)
	}
	add := func(row string) { nodectl("exec", "shop/db", "sh", "-c", "echo "+row+" >>/tmp/unsaved") }
	const savedRows = "docker exec shop-db-1 cat /data/rows"

	o.Step("deploy", func() {
		nodectl("group", "set", "shop", "-f", "shop")
		require.Empty(o.T, first.Run(savedRows))
	})
	o.Step("move", func() {
		add("one")
		nodectl("group", "move", "shop", "db", "--to", second.Name)
		require.Equal(o.T, "one", second.Run(savedRows))
		require.Empty(o.T, first.Run("docker ps -q -f name=shop-db"))
	})
	o.Step("backup", func() {
		add("two")
		nodectl("group", "backup", "shop", "db")
		second.Await("one\ntwo", savedRows)
	})
	o.Step("restore", func() {
		second.Run("docker exec shop-db-1 sh -c 'echo mistake >/data/rows'")
		nodectl("group", "restore", "shop", "db")
		require.Equal(o.T, "one\ntwo", second.Run(savedRows))
	})
}
