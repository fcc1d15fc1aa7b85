//go:build full

package clustertest_test

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func silent(_ *testing.T, _ *clustertest.Cluster, replica *node) func() {
	replica.Partition()
	return replica.Heal
}

// frozen leaves the replica's kernel accepting connections.
func frozen(t *testing.T, _ *clustertest.Cluster, replica *node) func() {
	pid := replica.Pid("kvd")
	require.NoError(t, syscall.Kill(pid, syscall.SIGSTOP))
	return func() { require.NoError(t, syscall.Kill(pid, syscall.SIGCONT)) }
}

func TestUnresponsiveReplicaHarmsNobody(t *testing.T) {
	t.Parallel()
	c, watcher := threeAndAWatcher(t)
	survive(t, c, watcher, frozen, func(_, healthy *node) {
		await(t, healthy, "this node's kvd is stopped or has no quorum", "nodectl", "nodes")
	})
	survive(t, c, watcher, silent, func(sick, healthy *node) { // for as long as a lease lasts
		await(t, healthy, fmt.Sprint(sick.Name, " ", sick.Address, " down"), "nodectl", "nodes")
	})
}

func TestRestartOfNodedKeepsServices(t *testing.T) {
	t.Parallel()
	c, watcher := threeAndAWatcher(t)
	store := c.Nodes[0].Store()
	lease, since := registration(t, store, watcher)
	watcher.MustRun("systemctl", "restart", "noded")
	clustertest.Eventually(t, func() error {
		left, err := store.TimeToLive(deadline(t), lease)
		if err != nil || left.TTL >= 0 {
			return fmt.Errorf("the earlier lease has not expired: %v, %v", left, err)
		}
		return nil
	})
	if _, sinceAfter := registration(t, store, watcher); sinceAfter != since {
		t.Errorf("the service was registered since revision %d, and now since %d", since, sinceAfter)
	}
}

func TestDemotionCountsNoFrozenReplica(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3)
	a := c.Nodes[0]
	c.AwaitVoters(a, 3)
	cure := frozen(t, c, c.Nodes[1])
	defer cure()
	await(t, a, "n2: replica: this node's kvd is stopped", "nodectl", "nodes")
	refused(t, a, "would have no quorum", "nodectl", "demote", "n3")
	put(t, a, "/key", "value")
	await(t, a, "n3 10.77.0.3 healthy voter", "nodectl", "nodes")
}
