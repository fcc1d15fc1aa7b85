package records

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestASnapshotRespondsAsTheStoreDidAtItsMoment(t *testing.T) {
	store, random := storetest.Start(t).Client(), rand.New(rand.NewPCG(need.Seed(t), 0))
	prefixes := []string{layout.Runs, layout.Nodes, layout.Live, layout.Locks, layout.Specs, layout.SecretIndex}
	names := []string{"", "a", "a/", "a/1", "a/2", "ab", "b"}
	write := func() {
		for n := range 30 {
			_, err := store.Put(t.Context(), prefixes[random.IntN(len(prefixes))]+names[random.IntN(len(names))], fmt.Sprint(n))
			require.NoError(t, err)
		}
	}
	write()
	snapshot, err := Snapshot(t.Context(), store, true)
	require.NoError(t, err)
	write()
	for _, prefix := range prefixes {
		for _, name := range names {
			for _, options := range [][]clientv3.OpOption{nil, {clientv3.WithPrefix()}, clientv3.WithLastRev()} {
				got, err := snapshot.Get(t.Context(), prefix+name, options...)
				require.NoError(t, err)
				want, err := store.Get(t.Context(), prefix+name, append(options, clientv3.WithRev(got.Header.Revision))...)
				require.NoError(t, err)
				require.Equal(t, fmt.Sprint(want.Kvs), fmt.Sprint(got.Kvs), prefix+name)
			}
		}
	}
}

func TestASnapshotRefusesWhatItHasNotRead(t *testing.T) {
	snapshot, err := Snapshot(t.Context(), storetest.Start(t).Client(), false)
	require.NoError(t, err)
	for name, op := range map[string]clientv3.Op{
		"specs":          clientv3.OpGet(layout.Specs + "shop"),
		"a wider prefix": clientv3.OpGet(layout.Root, clientv3.WithPrefix()),
		"another range":  clientv3.OpGet(layout.Nodes, clientv3.WithFromKey()),
		"a limit":        clientv3.OpGet(layout.Nodes, clientv3.WithPrefix(), clientv3.WithLimit(2)),
		"a write":        clientv3.OpPut(layout.Nodes+"n1", "{}"),
	} {
		_, err := keyspace.Request(t.Context(), snapshot, nil, op)
		require.ErrorContains(t, err, "a snapshot of the store cannot", name)
	}
	_, err = keyspace.Request(t.Context(), snapshot, []clientv3.Cmp{registry.Nodes.At("n1").Absent()})
	require.ErrorContains(t, err, "a snapshot of the store cannot")
}
