//go:build full

package clustertest_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func saveSnapshot(t *testing.T, n *node) string {
	path := filepath.Join(t.TempDir(), "store.db")
	n.MustRun("kvctl", "snapshot", "save", path)
	return path
}

// replace destroys a node, and returns a blank one at its address.
func replace(c *clustertest.Cluster, old *node) *node {
	destroy(old)
	n := c.Add()
	n.SetAddress(old.Address)
	n.PowerOn()
	return n
}

func awaitKnown(t *testing.T, n, replica *node) {
	t.Helper()
	clustertest.Eventually(t, func() error {
		want, _ := replica.Root.State()
		got, _ := n.Root.State()
		if got.Trust.Serial != want.Trust.Serial {
			return fmt.Errorf("%s has trust %d, and %s has %d", n.Name, got.Trust.Serial, replica.Name, want.Trust.Serial)
		}
		return nil
	})
}

// The backup lacks a revocation, a removal, a join and a move. Only watchers know of them.
func TestSurvivorsCompleteAnOldBackup(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3, "--replicas", "1")
	a, survivor, removed := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	revoked, valid := keep(t, a, credentials(a, "mallory", "operator")), keep(t, a, credentials(a, "alice", "operator"))
	backup := saveSnapshot(t, a)
	removed.PowerOff()
	a.MustRun("nodectl", "remove", "n3")
	a.MustRun("nodectl", "credentials", "mallory", "--revoke")
	late := add(c)
	late.MustRun("nodectl", "join", a.MustRun("nodectl", "ticket", "--watcher"), "--label", "role=web")
	survivor.SetAddress(clustertest.Address(102))
	await(t, a, "n2 10.77.0.102 healthy", "nodectl", "nodes")
	awaitKnown(t, survivor, a)

	refused(t, add(c), "kvd still runs on n1", "nodectl", "init", "--from-backup", backup)
	heir := replace(c, a)
	heir.MustRun("nodectl", "init", "--from-backup", backup)
	await(t, heir, "n2 10.77.0.102 healthy watcher", "nodectl", "nodes")
	await(t, heir, "n4 10.77.0.4 healthy watcher", "nodectl", "nodes")
	await(t, heir, "role=web", "nodectl", "nodes")
	await(t, heir, "mallory was revoked", shell(revoked, "nodectl nodes")...)
	await(t, heir, "n4", shell(valid, "nodectl nodes")...)
	refused(t, heir, `no node is named "n3"`, "nodectl", "label", "n3", "a=b")
	removed.PowerOn()
	await(t, removed, "state expelled", "nodectl", "cluster")
	heir.MustRun("nodectl", "ca", "rotate") // which returns when every node has new certificates
}

// keep moves a directory off a node.
func keep(t *testing.T, n *node, dir string) string {
	kept := filepath.Join(t.TempDir(), "kept")
	n.MustRun("mv", dir, kept)
	return kept
}

// The backup has only a CA that was retired after a leak, and the key of its successor is lost.
func TestBackupFromBeforeALeak(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2, "--replicas", "1")
	a, watcher := c.Nodes[0], c.Nodes[1]
	retired := keep(t, a, credentials(a, "mallory", "operator"))
	backup := saveSnapshot(t, a)
	leaked := clone(t, c, watcher)
	watcher.PowerOn()
	awaitPhase(t, watcher, "connected")
	a.MustRun("nodectl", "ca", "rotate", "--retire")

	heir := replace(c, a)
	heir.MustRun("nodectl", "init", "--from-backup", backup)
	await(t, heir, "mallory operator retired-ca", "nodectl", "credentials", "--list")
	await(t, heir, "unknown certificate authority", shell(retired, "nodectl nodes --timeout 1s")...)
	leaked.PowerOn()
	await(t, leaked, "may be a copy of a leaked disk", "nodectl", "cluster")
	await(t, watcher, "run 'sudo nodectl join TOKEN' on this node", "nodectl", "cluster")
	watcher.MustRun("nodectl", "join", heir.MustRun("nodectl", "ticket"))
	await(t, heir, "n2 10.77.0.2 healthy watcher", "nodectl", "nodes")
}

// A replica that survives has the successor's key, so its watchers need no token.
func TestRestoreOnAMemberKeepsTheNewCA(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3, "--replicas", "2")
	a, b := c.Nodes[0], c.Nodes[1]
	backup := saveSnapshot(t, a)
	put(t, a, "/key", "after the backup")
	a.MustRun("nodectl", "ca", "rotate", "--retire")
	signer := readFile(t, a, local.SignerFile)

	refused(t, a, "kvd still runs on n2", "nodectl", "init", "--from-backup", backup, "--set-aside")
	b.StopUnit("kvd", syscall.SIGTERM)
	a.MustRun("nodectl", "init", "--from-backup", backup, "--set-aside")
	await(t, a, "n2 10.77.0.2 healthy learner", "nodectl", "nodes")
	await(t, a, "n3 10.77.0.3 healthy watcher", "nodectl", "nodes")
	for _, n := range c.Nodes {
		if got := n.MustRun("kvctl", "get", "/key"); got != "" {
			t.Errorf("%s still reads %q", n.Name, got)
		}
	}
	if readFile(t, a, local.SignerFile) != signer || readFile(t, b, local.SignerFile) != signer {
		t.Error("the CA has changed")
	}
}

func TestCopiesOfALeakedDiskAreShutOut(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3, "--replicas", "2")
	a, originals := c.Nodes[0], c.Nodes[1:3]
	var copies []*node
	for _, n := range originals {
		copies = append(copies, clone(t, c, n))
		n.PowerOn()
		awaitPhase(t, n, "connected")
	}
	a.MustRun("nodectl", "ca", "rotate", "--retire")
	for i, leaked := range copies {
		originals[i].PowerOff()
		before := readFile(t, leaked, local.NodeFile)
		leaked.PowerOn()
		await(t, leaked, "state expelled: the cluster has another key", "nodectl", "cluster")
		if _, err := os.Stat(leaked.Root.Path(local.SignerFile)); err == nil || readFile(t, leaked, local.NodeFile) != before {
			t.Errorf("the copy of %s has a CA's key or a new certificate", originals[i].Name)
		}
	}
}

func TestRenumbering(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 4, "--replicas", "3")
	a := c.Nodes[0]
	c.AwaitVoters(a, 3)
	put(t, a, "/key", "before")
	for i, n := range c.Nodes {
		n.PowerOff()
		n.SetAddress(netip.AddrFrom4([4]byte{10, 88, 0, byte(i + 1)}))
	}
	for _, n := range c.Nodes {
		n.PowerOn()
	}
	refused(t, c.Nodes[3], "has no replica", "nodectl", "recover", "--yes")
	a.MustRun("nodectl", "recover", "--yes", "--subnet", "10.88.0.0/24")
	token := a.MustRun("nodectl", "ticket")
	for _, n := range c.Nodes[1:] {
		n.MustRun("nodectl", "join", token, "--subnet", "10.88.0.0/24")
		await(t, n, "before", "kvctl", "get", "/key")
	}
	c.AwaitVoters(a, 3)
	await(t, a, "n4 10.88.0.4 healthy watcher", "nodectl", "nodes")
}

func TestPowerCutAtEachStepOfRestore(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 1)
	put(t, c.Nodes[0], "/key", "restored")
	backup := saveSnapshot(t, c.Nodes[0])
	destroy(c.Nodes[0])
	for step, done := 1, false; !done; step++ {
		n := add(c)
		done = survives(t, n, strconv.Itoa(step), backup)
		n.PowerOff()
		n.PowerOn()
		if _, err := n.Root.State(); err != nil { // nothing was committed
			put(t, n, "/own", "")
			if got := n.MustRun(anonymous("get", "--prefix", "/corebox/cluster/")...); got != "" {
				t.Fatalf("step %d: a lone kvd serves the cluster's keys", step)
			}
			n.MustRun("nodectl", "init", "--from-backup", backup, "--set-aside")
		}
		await(t, n, "healthy voter", "nodectl", "nodes")
		await(t, n, "restored", "kvctl", "get", "/key")
		destroy(n)
	}
}

func TestPromoteDemoteAndReap(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3, "--replicas", "1")
	a, b, d := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	refused(t, a, "only replica", "nodectl", "demote", "n1")
	await(t, a, "n3 has a replica of the store, and so the CA's key", "nodectl", "promote", "n3")
	await(t, b, "replicas 2", "nodectl", "settings")
	refused(t, a, "nodectl demote", "nodectl", "settings", "--replicas", "1")
	a.MustRun("nodectl", "settings", "--replicas", "3")
	c.AwaitVoters(b, 3)

	a.MustRun("nodectl", "demote", "n1") // itself, and the leader
	await(t, b, "n1 10.77.0.1 healthy watcher", "nodectl", "nodes")
	await(t, b, "replicas 2", "nodectl", "settings")
	awaitFile(t, a, local.SignerFile, "")
	put(t, a, "/key", "through the forwarder")
	refused(t, a, "permission denied", "nodectl", "promote", "n1")
	b.MustRun("nodectl", "promote", "n1")
	c.AwaitVoters(a, 3)

	b.MustRun("nodectl", "demote", "n3")
	await(t, b, "n3 10.77.0.3 healthy watcher", "nodectl", "nodes")
	b.MustRun("nodectl", "settings", "--reap-after", "10s")
	d.PowerOff()
	await(t, b, `no node is named "n3"`, "nodectl", "label", "n3", "a=b")
	d.PowerOn()
	await(t, d, "state expelled", "nodectl", "cluster")
}

// TestRecoverEndsWatchesFromLostRevisions recovers on a replica that was behind.
func TestRecoverEndsWatchesFromLostRevisions(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3)
	a, behind := c.Nodes[0], c.Nodes[2]
	c.AwaitVoters(a, 3)
	put(t, behind, "/key", "kept")
	behind.PowerOff()
	put(t, a, "/key", "lost")
	seen, err := a.Store().Get(deadline(t), "/key")
	require.NoError(t, err)
	destroy(a)
	destroy(c.Nodes[1])
	behind.PowerOn()
	behind.MustRun("nodectl", "recover", "--yes")
	await(t, behind, "kept", "kvctl", "get", "/key")
	refused(t, behind, "compacted", "timeout", "60", "kvctl", "watch", "/key", "--rev", strconv.FormatInt(seen.Header.Revision+1, 10))

	// The backups go on from the new revision, and a new replica gets it.
	put(t, behind, "/key", "later")
	backups := behind.Root.Path("/var/lib/kvd-backups")
	awaitBackup(t, behind, backups)
	behind.MustRun("kvctl", "backup", "verify", backups)
	next := add(c)
	next.MustRun("nodectl", "join", behind.MustRun("nodectl", "ticket"))
	await(t, next, `"revision":1000000`, "kvctl", "get", "/key", "-w", "json")
}

func TestRestoreOnARemovedNode(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2)
	a, removed := c.Nodes[0], c.Nodes[1]
	put(t, a, "/key", "restored")
	removed.PowerOff()
	a.MustRun("nodectl", "remove", "n2")
	backup := saveSnapshot(t, a)
	destroy(a)
	removed.PowerOn()
	removed.WriteFile("/cut.db", "the start of a snapshot")
	refused(t, removed, "is truncated, compressed or not a file of", "nodectl", "init", "--from-backup", "cut.db", "--set-aside")
	refused(t, removed, "nodectl leave --force", "nodectl", "init", "--from-backup", backup, "--set-aside")
	removed.MustRun("nodectl", "leave", "--force")
	removed.MustRun("nodectl", "init", "--from-backup", backup)
	await(t, removed, "restored", "kvctl", "get", "/key")
	await(t, removed, "cert-lifetime 30d", "nodectl", "settings")
}
