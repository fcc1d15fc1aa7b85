//go:build full

package clustertest_test

import (
	"bufio"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestPowerCutAtEachStepOfJoin(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 1)
	a := c.Nodes[0]
	put(t, a, "/key", "shared")
	for step, done := 1, false; !done; step++ {
		n, token := add(c), a.MustRun("nodectl", "ticket")
		put(t, n, "/own", "precious")
		done = survives(t, n, strconv.Itoa(step), token)
		n.PowerOff()
		n.PowerOn()
		if _, err := n.Root.State(); err != nil { // nothing was committed
			await(t, n, "precious", "kvctl", "get", "/own")
			n.MustRun("nodectl", "join", token, "--set-aside")
		}
		awaitPhase(t, n, "connected")
		await(t, n, "shared", "kvctl", "get", "/key")
		kept, _ := filepath.Glob(n.Root.Path("/var/lib/kvd.before-join-*"))
		if len(kept) != 1 {
			t.Fatalf("step %d: stores set aside: %v", step, kept)
		}
		n.MustRun("grep", "-rq", "precious", kept[0])
		a.MustRun("nodectl", "remove", n.Name)
		n.PowerOff()
		n.MustRun("rm", "-r", "var")
	}
}

func TestPowerCutAtEachStepOfInit(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t)
	for step, done := 1, false; !done; step++ {
		n := add(c)
		put(t, n, "/own", "precious")
		done = survives(t, n, strconv.Itoa(step), "init")
		n.PowerOff()
		n.PowerOn()
		if _, err := n.Root.State(); err != nil {
			n.MustRun("nodectl", "init")
		}
		await(t, n, "healthy voter", "nodectl", "nodes")
		await(t, n, "precious", "kvctl", "get", "/own")
		n.PowerOff()
		n.MustRun("rm", "-r", "var")
	}
}

func TestLeaderLossAndReplacement(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3)
	a, b, d := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.AwaitVoters(b, 3)
	watch := b.Command("nodectl", "nodes", "-w")
	out, err := watch.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, b.Start(watch))
	lines := bufio.NewScanner(out)
	sees := func(want string) {
		for !strings.Contains(strings.Join(strings.Fields(lines.Text()), " "), want) {
			if !lines.Scan() {
				t.Fatalf("nodes -w ended before %q: %v", want, watch.Wait())
			}
		}
	}
	sees("n1 10.77.0.1 healthy")
	token := a.MustRun("nodectl", "ticket")
	a.PowerOff()
	a.Partition()
	sees("n1 10.77.0.1 down")
	refused(t, b, "would have no quorum", "nodectl", "remove", "n3")

	fresh := c.Add()
	fresh.SetAddress(a.Address)
	fresh.PowerOn()
	refused(t, fresh, "nodectl remove n1", "nodectl", "join", token)
	d.MustRun("nodectl", "remove", "n1")
	refused(t, fresh, "older than the last CA rotation", "nodectl", "join", token)
	fresh.MustRun("nodectl", "join", d.MustRun("nodectl", "ticket"))
	sees("n4 10.77.0.1 healthy voter")
	c.AwaitVoters(fresh, 3)
}

func TestRevokedNode(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3)
	a, b, d := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.AwaitVoters(a, 3)
	refused(t, d, "still a member", "nodectl", "leave")
	d.WriteFile("/stolen.pem", readFile(t, d, local.OperatorFile))
	d.WriteFile("/peer.pem", readFile(t, d, local.ReplicaFile))
	d.MustRun("nodectl", "remove", "n3") // itself
	await(t, d, "state expelled: node n3 was removed from the cluster, and its certificates are revoked", "nodectl", "cluster")
	await(t, a, "old CA: its key is on the disk of n3", "nodectl", "problems")
	await(t, d, "n3 was revoked", "curl", "-sk", "--cert", "stolen.pem", "https://10.77.0.1:2379/v2/keys/")
	refused(t, d, "", "curl", "-sk", "--cert", "peer.pem", "https://10.77.0.1:2380/version")
	clustertest.Eventually(t, func() error {
		if pid := d.Pid("kvd"); pid != 0 {
			return fmt.Errorf("kvd still runs as %d", pid)
		}
		return nil
	})

	token := a.MustRun("nodectl", "ticket")
	refused(t, d, "nodectl leave", "nodectl", "join", token)
	d.MustRun("nodectl", "leave")
	put(t, d, "/corebox/alone", "again")
	d.MustRun("nodectl", "join", token, "--set-aside")
	c.AwaitVoters(d, 3)

	// Down to one, the last time by removing a voter of two.
	b.MustRun("nodectl", "remove", "n1")
	b.MustRun("nodectl", "remove", "n3")
	refused(t, b, "only replica", "nodectl", "remove", "n2")
	// And the only voter, when the other node is a learner.
	last := add(c)
	last.MustRun("nodectl", "join", b.MustRun("nodectl", "ticket"))
	last.MustRun("nodectl", "remove", "n2")
	put(t, last, "/key", "value")
}

func TestAddressChange(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 2, 3} {
		t.Run(fmt.Sprint(size, " replicas"), func(t *testing.T) {
			t.Parallel()
			c := clustertest.Start(t, size+1, "--replicas", strconv.Itoa(size))
			a, watcher := c.Nodes[0], c.Nodes[size]
			c.AwaitVoters(a, size-(size+1)%2)
			watcher.SetAddress(clustertest.Address(102))
			await(t, a, watcher.Name+" 10.77.0.102 healthy watcher", "nodectl", "nodes")
			dir := credentials(a, "alice", "operator")
			a.SetAddress(clustertest.Address(101))
			await(t, a, "n1 10.77.0.101 healthy", "nodectl", "nodes") // of two, the other takes over the vote
			c.AwaitVoters(a, size-(size+1)%2)
			await(t, watcher, "etcdserver", shell(dir, "curl -sS --cacert ca.pem --cert cert.pem --key key.pem https://10.77.0.101:2379/version")...)
			if size == 1 { // the watcher knew no other address
				awaitPhase(t, watcher, "partitioned")
				watcher.MustRun("nodectl", "join", a.MustRun("nodectl", "ticket"))
			}
			for _, n := range c.Nodes {
				put(t, n, "/key", n.Name)
			}
		})
	}
}

// clone returns a node with a copy of another's disk.
func clone(t *testing.T, c *clustertest.Cluster, original *node) *node {
	n := c.Add()
	original.PowerOff()
	if output, err := exec.Command("cp", "-a", original.Root.Path("/var"), original.Root.Path("/etc"), string(n.Root)).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return n
}

func TestClonedIdentity(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3)
	a, d := c.Nodes[0], c.Nodes[2]
	c.AwaitVoters(a, 3)
	first := clone(t, c, d)
	d.PowerOn()
	awaitPhase(t, d, "connected")
	first.PowerOn()
	await(t, first, "state expelled: cloned identity: n3 is running at 10.77.0.3", "nodectl", "cluster")
	c.AwaitVoters(d, 3)

	// While the original is off, a copy is the node at a new address, and the original is out of date.
	second := clone(t, c, d)
	second.PowerOn()
	await(t, a, "n3 10.77.0.5 healthy", "nodectl", "nodes")
	second.PowerOff()
	d.PowerOn()
	await(t, d, "state expelled: cloned identity: a copy of this node's disk has taken over", "nodectl", "cluster")
}

func TestWatchers(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 4, "--replicas", "3")
	a, watcher, pinned := c.Nodes[0], c.Nodes[3], add(c)
	pinned.MustRun("nodectl", "join", a.MustRun("nodectl", "ticket", "--watcher"))
	c.AwaitVoters(watcher, 3)
	if watcher.Pid("kvd") != 0 || strings.Contains(watcher.MustRun("ls", watcher.Root.Path(local.Dir)), "signer") {
		t.Error("a watcher has a replica or the CA's key")
	}
	for _, n := range c.Nodes[:3] { // one of them serves the watcher
		n.Partition()
		put(t, watcher, "/key", n.Name)
		awaitPhase(t, n, "partitioned")
		awaitPhase(t, watcher, "connected")
		n.Heal()
		c.AwaitVoters(n, 3)
	}
	a.MustRun("nodectl", "remove", "n3")
	await(t, a, "n4 10.77.0.4 healthy voter", "nodectl", "nodes")
	a.MustRun("nodectl", "remove", "n2")
	pinned.StopUnit("noded", syscall.SIGTERM)
	await(t, a, "n5 10.77.0.5 down watcher", "nodectl", "nodes")
	pinned.WriteFile("/etc/corebox/health.d/50-app", "false\n")
	pinned.StartUnit("noded")
	await(t, a, "n5 10.77.0.5 unhealthy watcher", "nodectl", "nodes")
	await(t, a, "n5: failed health checks: 50-app", "nodectl", "nodes")
}

func TestRecoveryFromLostQuorum(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	c.AwaitVoters(a, 3)
	put(t, a, "/key", "before")
	for _, n := range c.Nodes {
		n.PowerOff()
	}
	a.MustRun("kvctl", "recover", "--yes", a.Root.Path("/var/lib/kvd"))
	a.PowerOn()
	await(t, a, "n3 10.77.0.3 down none", "nodectl", "nodes")
	a.MustRun("nodectl", "remove", "n3")
	b.MustRun("rm", "-r", "var/lib/kvd")
	b.PowerOn()
	await(t, b, "before", "kvctl", "get", "/key")
}
