//go:build full

package application

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestAProjectOfRelease040KeepsRunning replaces the programs under a project, without the reboot of a real update.
func TestAProjectOfRelease040KeepsRunning(t *testing.T) {
	t.Setenv("COREBOX_TEST_RELEASE", "0.4.0")
	released := sequence.Build(t)
	o := newOperator(lab.NewOf(t, released), released, "10s")
	first, second := o.Nodes[0], o.Nodes[1]
	o.Write(o.Dir+"/shop/compose.yaml", o.Read("testdata/deploy.yaml"))
	o.deploy(first, "1")
	o.awaitShop(first, "1")
	started := len(o.witness.instances)

	o.binary = o.Source + "/build/corebox"
	for _, n := range o.Nodes {
		o.Host("cp", o.binary, n.Dir+"/var/corebox")
		n.Run(`mount --bind /var/corebox "$(realpath /usr/bin/noded)"; systemctl restart boxd kvd noded`)
		n.Run("box group compose boot")
		first.AwaitLines(3, " healthy +voter", "nodectl nodes")
	}
	output, err := o.set(first, "1")
	require.Error(t, err, output)
	require.Contains(t, output, "closes these ports to other hosts: 5432/tcp")
	o.awaitShop(first, "1")
	require.Len(t, o.witness.instances, started, "a container has started again")

	// The order of a move comes from what that release stored.
	o.witness.givenUp["db"] = true
	o.deploy(second, "1", "--empty-volumes", "db", "--yes")
	o.awaitShop(second, "1")
	require.Contains(t, strings.Fields(first.Run("docker volume ls -q")), "shop_data")
}
