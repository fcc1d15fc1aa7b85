//go:build full

package clustertest_test

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// TestRestore takes the store back to a snapshot while noded keeps running on a replica and a watcher.
func TestRestore(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2, "--replicas", "1")
	a := c.Nodes[0]
	daemons := [2]int{a.Pid("noded"), c.Nodes[1].Pid("noded")}
	labelled := func(value string) {
		t.Helper()
		for _, n := range c.Nodes {
			a.MustRun("nodectl", "label", n.Name, "state="+value)
			await(t, n, `"labels":{"state":"`+value+`"}`, "nodectl", "cluster", "-o", "json") // which noded has copied
		}
	}
	dirs := map[string]string{}
	for _, name := range []string{"alice", "bob", "carol"} {
		dirs[name] = credentials(a, name, "reader")
	}
	a.MustRun("kvctl", "snapshot", "save", "store.db")
	store := a.Store()
	for range 200 { // more revisions than the rest of the test makes
		require.NoError(t, errOf(store.Put(deadline(t), "/filler", "")))
	}
	a.MustRun("nodectl", "credentials", "bob", "--revoke")
	a.MustRun("nodectl", "credentials", "carol", "--revoke")
	labelled("lost")

	a.StopUnit("kvd", syscall.SIGTERM)
	a.MustRun("mv", "var/lib/kvd", "var/lib/kvd.old")
	a.MustRun("kvctl", "snapshot", "restore", "store.db", "--data-dir", "var/lib/kvd", "--name", "n1",
		"--initial-cluster", "n1=https://10.77.0.1:2380", "--initial-advertise-peer-urls", "https://10.77.0.1:2380")
	a.StartUnit("kvd")
	put(t, a, "/key", "after")
	a.MustRun("nodectl", "credentials", "alice", "--revoke")
	await(t, a, "alice was revoked", shell(dirs["alice"], "nodectl nodes")...)
	labelled("new")
	for _, name := range []string{"bob", "carol"} {
		await(t, a, name+" was revoked", shell(dirs[name], "nodectl nodes")...)
	}
	await(t, a, "n2 10.77.0.2 healthy watcher", "nodectl", "nodes")
	if now := [2]int{a.Pid("noded"), c.Nodes[1].Pid("noded")}; now != daemons {
		t.Errorf("noded was restarted: %v, then %v", daemons, now)
	}
}
