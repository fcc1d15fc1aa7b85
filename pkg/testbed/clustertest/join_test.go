package clustertest_test

import (
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestInitAndJoin(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t)
	a, b, d := c.Add(), c.Add(), c.Add()
	for _, n := range c.Nodes {
		n.PowerOn()
	}
	d.WriteFile("/usr/lib/os-release", "ID=corebox\nVERSION_ID=\"1.2.3\"\n")
	put(t, a, "/before", "kept")
	put(t, b, "/mine", "precious")
	if a.Pid("noded") != 0 {
		t.Error("noded runs on a lone node")
	}
	refused(t, a, "not in a cluster", "nodectl", "ticket")
	a.MustRun("nodectl", "init", "--label", "role=db")
	a.MustRun("nodectl", "init")
	token := a.MustRun("nodectl", "ticket", "--uses", "2")

	refused(t, b, "has 1 key(s)", "nodectl", "join", token)
	await(t, b, "precious", "kvctl", "get", "/mine")
	b.MustRun("nodectl", "join", token, "--set-aside")
	if kept, _ := filepath.Glob(b.Root.Path("/var/lib/kvd.before-join-*/db")); len(kept) != 1 {
		t.Errorf("stores set aside: %v", kept)
	}
	refused(t, d, "name n2 is taken", "nodectl", "join", token, "--name", "n2")
	refused(t, d, "no address in 10.9.0.0/16", "nodectl", "join", token, "--subnet", "10.9.0.0/16")
	for range 2 {
		d.MustRun("nodectl", "join", token, "--name", "third", "--label", "role=web", "--subnet", clustertest.Subnet)
	}
	c.AwaitVoters(d, 3)
	await(t, d, "kept", "kvctl", "get", "/before")
	put(t, b, "/after", "shared")
	await(t, d, `"shared"`, "curl", "-s", "http://127.0.0.1:2379/v2/keys/after?quorum=true")

	b.MustRun("nodectl", "label", "third", "zone=a", "role-")
	await(t, a, "third 10.77.0.3 healthy voter 1.2.3 - zone=a", "nodectl", "nodes")
	await(t, a, `"labels":{"role":"db"}`, "nodectl", "nodes", "-o", "json")
	await(t, d, `"labels":{"zone":"a"}`, "nodectl", "cluster", "-o", "json")
	refused(t, a, `no node is named "n9"`, "nodectl", "label", "n9", "a=b")
}
