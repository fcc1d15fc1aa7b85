//go:build full

package clustertest_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestDegradedKVQuorum(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3)
	a, newcomer := c.Nodes[0], add(c)
	c.AwaitVoters(a, 3)
	put(t, a, "/key", "before")
	token, daemon := a.MustRun("nodectl", "ticket"), a.Pid("noded")
	c.Nodes[1].Partition()
	c.Nodes[2].Partition()

	await(t, a, "state partitioned: this node reaches no quorum", "nodectl", "cluster")
	await(t, a, "before", anonymous("get", "--consistency", "s", "/key")...)
	await(t, a, "before", "curl", "-s", "http://127.0.0.1:2379/v2/keys/key")
	await(t, a, "n3 10.77.0.3 unknown voter", "nodectl", "nodes", "--timeout", "1s")
	refused(t, a, "this node is partitioned", "nodectl", "label", "n1", "a=b", "--timeout", "1s")
	refused(t, a, "", "kvctl", "put", "/key", "during", "--command-timeout", "1s")
	refused(t, newcomer, "", "nodectl", "join", token, "--timeout", "2s")
	refused(t, newcomer, "not in a cluster", "nodectl", "cluster")

	c.Nodes[1].Heal()
	c.Nodes[2].Heal()
	c.AwaitVoters(a, 3)
	newcomer.MustRun("nodectl", "join", token)
	if a.Pid("noded") != daemon {
		t.Error("noded was restarted")
	}
}

func TestDegradedWholeKVDataOfOneNode(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3, "--label", "role=db")
	a, b := c.Nodes[0], c.Nodes[1]
	c.AwaitVoters(b, 3)
	put(t, a, "/key", "before")
	before := a.MustRun("nodectl", "cluster", "-o", "json")
	a.PowerOff() // the founder, and so the leader
	require.NoError(t, os.RemoveAll(a.Root.Path("/var/lib/kvd")))
	put(t, b, "/other", "during")
	a.PowerOn()
	await(t, a, "before", "kvctl", "get", "/key")
	await(t, a, "during", "kvctl", "get", "/other")
	await(t, a, strings.TrimSpace(before), "nodectl", "cluster", "-o", "json")
	c.AwaitVoters(a, 3)
}
