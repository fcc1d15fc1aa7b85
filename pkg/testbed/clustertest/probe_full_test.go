//go:build full

package clustertest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestANewReplicaNeedsEveryOther(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2)
	first, n := c.Nodes[0], add(c)
	token := first.MustRun("nodectl", "ticket")
	filter(n, "input", "ip saddr 10.77.0.2 tcp dport 2380 drop")
	join := n.Command("sh", "-c", "exec nodectl join --timeout 10m "+token+" 2>messages")
	require.NoError(t, n.Start(join))
	await(t, n, "the replica at 10.77.0.2 cannot connect to this node at 10.77.0.3 (port 2380: no response)", "cat", "messages")
	require.NotContains(t, first.MustRun("nodectl", "nodes"), "n3")

	filter(n, "input", "accept")
	require.NoError(t, join.Wait())
}
