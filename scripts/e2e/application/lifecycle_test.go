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
	o.push("restic/restic:0.20.0", o.layer(nil, "/usr/bin/restic"), v1.Config{})
	o.Boot()
	o.FormCluster(1)
	first.Await("", "nodectl settings --heartbeat 10s") // a busy host must not make a node count as down
	first.Await("", "rm -rf /var/credentials; nodectl credentials workstation --role operator --dir /var/credentials")
	first.AwaitLines(2, `\bhealthy`, "nodectl nodes")
	o.Write(o.Dir+"/shop/compose.yaml", o.Read("testdata/lifecycle.yaml"))
	o.Write(o.Dir+"/shop/.env", "BACKUP_PASSWORD=of-restic\n")

	appctl := func(line string) string { return o.appctl(o.Dir+"/shop", strings.Fields(line)...) }
	add := func(row string) { o.appctl(o.Dir+"/shop", "exec", "db", "sh", "-c", "echo "+row+" >>/tmp/unsaved") }
	const savedRows = "docker exec shop-db-1 cat /data/rows"

	o.Step("deploy", func() {
		appctl("deploy")
		require.Empty(o.T, first.Run(savedRows))
	})
	o.Step("move", func() {
		add("one")
		require.Contains(o.T, appctl("move --dry-run --to "+second.Name), " down for a while")
		require.Empty(o.T, second.Run("docker volume ls -q"))
		appctl("move --to " + second.Name)
		require.Equal(o.T, "one", second.Run(savedRows))
		require.Empty(o.T, first.Run("docker ps -q -f name=shop-db"))
	})
	o.Step("backup", func() {
		add("two")
		output, err := o.nodectl("group", "backup", "shop", "db")
		require.NoError(o.T, err, output)
		second.Await("one\ntwo", savedRows)
	})
	o.Step("restore", func() {
		second.Run("docker exec shop-db-1 sh -c 'echo mistake >/data/rows'")
		require.Contains(o.T, appctl("restore --dry-run --yes"), "risk: service db loses what it has written")
		refusal, err := o.commandIn(o.Dir+"/shop", "appctl", "restore").CombinedOutput()
		require.Error(o.T, err)
		require.Contains(o.T, string(refusal), "add --yes")
		require.Equal(o.T, "mistake", second.Run(savedRows))
		appctl("restore --yes")
		require.Equal(o.T, "one\ntwo", second.Run(savedRows))
	})
}
