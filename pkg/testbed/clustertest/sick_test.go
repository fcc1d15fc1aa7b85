//go:build full

package clustertest_test

import (
	"fmt"
	"regexp"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// A sickness befalls one replica, until cure is called.
type sickness func(t *testing.T, c *clustertest.Cluster, replica *node) (cure func())

// isolated leaves the replica reachable for watchers.
func isolated(_ *testing.T, c *clustertest.Cluster, replica *node) func() {
	routes := func(verb string) {
		for _, peer := range c.Nodes[:3] {
			if peer != replica {
				replica.MustRun("ip", "route", verb, "blackhole", peer.Address.String())
			}
		}
	}
	routes("add")
	return func() { routes("del") }
}

func stopped(_ *testing.T, _ *clustertest.Cluster, replica *node) func() {
	replica.StopUnit("kvd", syscall.SIGKILL)
	return func() { replica.StartUnit("kvd") }
}

// threeAndAWatcher returns a cluster in which every node has the service web. Its leases are
// long enough for a slow host.
func threeAndAWatcher(t *testing.T) (*clustertest.Cluster, *node) {
	c := clustertest.Start(t, 4, "--replicas", "3")
	c.AwaitVoters(c.Nodes[0], 3)
	store := c.Nodes[0].Store()
	refused(t, c.Nodes[0], "a whole number of seconds from 1s to 1m", "nodectl", "settings", "--heartbeat", "1500ms")
	refused(t, c.Nodes[0], "--tunnel is on or off", "nodectl", "settings", "--tunnel", "no")
	await(t, c.Nodes[0], "heartbeat 5s", "nodectl", "settings", "--heartbeat", "5s")
	for _, n := range c.Nodes {
		n.WriteFile("/etc/corebox/services.d/web.conf", "PORT=80\nCHECK=none\n")
	}
	for _, n := range c.Nodes {
		clustertest.Eventually(t, func() error {
			lease, _ := registration(t, store, n)
			left, err := store.TimeToLive(deadline(t), lease, clientv3.WithAttachedKeys())
			if err != nil || left.GrantedTTL != 15 || len(left.Keys) != 2 {
				return fmt.Errorf("%s has no lease of 15 s with its status and its service: %v, %v", n.Name, left, err)
			}
			return nil
		})
	}
	return c, c.Nodes[3]
}

// registration returns the lease of a node's service web, and the revision since which it has
// been registered without a gap. Both are 0 if it is not.
func registration(t *testing.T, store *clientv3.Client, n *node) (clientv3.LeaseID, int64) {
	t.Helper()
	reply, err := store.Get(deadline(t), layout.Services+"web/"+n.Name+"/web")
	require.NoError(t, err)
	if len(reply.Kvs) == 0 {
		return 0, 0
	}
	return clientv3.LeaseID(reply.Kvs[0].Lease), reply.Kvs[0].CreateRevision
}

// awaitReplica waits until a watcher is connected to one replica only, other than avoid.
func awaitReplica(t *testing.T, c *clustertest.Cluster, watcher, avoid *node) (used *node) {
	t.Helper()
	clustertest.Eventually(t, func() error {
		sockets := watcher.MustRun("ss", "-Htn", "state", "established", "dport = :2379")
		var found []*node
		for _, replica := range c.Nodes[:3] {
			if regexp.MustCompile(regexp.QuoteMeta(replica.Address.String()) + `:2379\b`).MatchString(sockets) {
				found = append(found, replica)
			}
		}
		if len(found) != 1 || found[0] == avoid {
			return fmt.Errorf("the watcher has these connections:\n%s", sockets)
		}
		used = found[0]
		return nil
	})
	return used
}

// survive makes the watcher's replica sick, and checks that the watcher does not suffer.
// meanwhile runs before the cure.
func survive(t *testing.T, c *clustertest.Cluster, watcher *node, fall sickness, meanwhile func(sick, healthy *node)) {
	t.Helper()
	sick := awaitReplica(t, c, watcher, nil)
	healthy := c.Nodes[0]
	if healthy == sick {
		healthy = c.Nodes[1]
	}
	store := healthy.Store()
	lease, since := registration(t, store, watcher)
	cure := fall(t, c, sick)
	awaitReplica(t, c, watcher, sick)
	put(t, healthy, "/elected", "yes")
	for i := range 3 { // each is a new connection
		watcher.MustRun("kvctl", "put", "/count", fmt.Sprint(i), "--command-timeout", "30s")
		watcher.MustRun(anonymous("put", "/count", fmt.Sprint(i), "--command-timeout", "30s")...)
	}
	meanwhile(sick, healthy)
	if leaseAfter, sinceAfter := registration(t, store, watcher); leaseAfter != lease || sinceAfter != since {
		t.Errorf("the watcher's service had lease %x since revision %d, and has %x since %d", lease, since, leaseAfter, sinceAfter)
	}
	cure()
	c.AwaitVoters(healthy, 3)
}

func TestSickReplicaHarmsNobody(t *testing.T) {
	t.Parallel()
	c, watcher := threeAndAWatcher(t)
	await(t, watcher, "OK", "kvctl", "--endpoints", "[::1]:2379", "put", "/over", "IPv6")
	var before [3]clientv3.LeaseID
	for i, n := range c.Nodes[:3] {
		before[i], _ = registration(t, n.Store(), n)
	}
	survive(t, c, watcher, stopped, func(sick, healthy *node) {
		await(t, healthy, "this node's kvd is stopped or has no quorum", "nodectl", "nodes")
		await(t, sick, "heartbeat 5s", "nodectl", "settings", "--timeout", "5s") // through another replica
		sick.WriteFile("/etc/corebox/services.d/late.conf", "PORT=80\nCHECK=none\n")
		await(t, sick, sick.Address.String(), "dig", "+short", "@198.19.53.53", "late.service.corebox")
	})
	for i, n := range c.Nodes[:3] {
		if after, _ := registration(t, n.Store(), n); after != before[i] {
			t.Errorf("%s had lease %x, and has %x", n.Name, before[i], after)
		}
	}
	viewer := credentials(c.Nodes[0], "viewer", "reader")
	survive(t, c, watcher, isolated, func(_, _ *node) { // each command sends more requests than there are replicas
		for range 3 {
			watcher.MustRun("rebootlock", watcher.Name)
			watcher.MustRun("nodectl", "nodes", "--credentials", viewer, "--timeout", "30s")
		}
	})
}
