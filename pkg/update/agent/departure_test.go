package agent

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The store keeps its only member throughout, as it does when a watcher leaves.
func TestNodeThatLeavesTheClusterFreesItsLock(t *testing.T) {
	w := newWorld(t)
	endpoint := store(t, 1)[0].endpoint
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	join := func(name, machineID string) {
		record, err := json.Marshal(registry.Node{Name: name, MachineID: machineID})
		require.NoError(t, err)
		_, err = client.Put(t.Context(), layout.Nodes+name, string(record))
		require.NoError(t, err)
	}
	waiter := func(name string) *node { return w.node(name, "REBOOT_STRATEGY=lock KV_ENDPOINTS="+endpoint) }
	join("first", "id-a")
	join("second", "id-b")
	w.publish("2")
	waiter("a").rebootsInto("2") // and never passes the gate

	b := waiter("b")
	b.await("^waiting: the reboot lock is held by a")
	_, err = client.Delete(t.Context(), layout.Nodes+"first")
	require.NoError(t, err)
	b.rebootsInto("2")

	outsider := waiter("c")
	outsider.await("^waiting: the reboot lock is held by b")
	join("second", "id of its replacement")
	outsider.rebootsInto("2")

	waiter("d").await("^waiting: the reboot lock is held by c") // which was never in the cluster
}
