package keyspace_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

const (
	firstFence, secondFence keyspace.Key[string] = "/fence/first", "/fence/second"
	// fencedKey has an event, so that both interceptors rewrite each request.
	fencedKey = layout.Pauses + "web"
)

func TestAFence(t *testing.T) {
	t.Run("in memory", func(t *testing.T) {
		conn := storetest.Connect(kvtest.New(), "a", layout.Operator)
		defer conn.Close()
		testFence(t, conn.Client)
	})
	t.Run("in kvd", func(t *testing.T) { testFence(t, storetest.Start(t).Client()) })
}

func testFence(t *testing.T, store *clientv3.Client) {
	put := func(key keyspace.Key[string]) int64 {
		revision, err := keyspace.CommitAt(t.Context(), store, nil, key.Put("1"))
		require.NoError(t, err)
		return revision
	}
	fenced := func() context.Context {
		return secondFence.Fence(firstFence.Fence(t.Context(), put(firstFence)), put(secondFence))
	}
	never := []keyspace.Condition{firstFence.Unchanged(1)}

	t.Run("that stands changes no response", func(t *testing.T) {
		ctx := fenced()
		put(fencedKey)
		replaced, err := store.Put(ctx, fencedKey, "2", clientv3.WithPrevKV())
		require.NoError(t, err)
		require.Equal(t, "1", string(replaced.PrevKv.Value))
		lost, err := store.Txn(ctx).If(never...).Then(clientv3.OpDelete(fencedKey)).Else(clientv3.OpGet(fencedKey)).Commit()
		require.NoError(t, err)
		require.False(t, lost.Succeeded)
		require.Len(t, lost.Responses, 1)
		require.Equal(t, replaced.Header.Revision, lost.Responses[0].GetResponseRange().Kvs[0].ModRevision)
		deleted, err := store.Delete(ctx, fencedKey)
		require.NoError(t, err)
		require.EqualValues(t, 1, deleted.Deleted)
	})

	for name, topple := range map[string]keyspace.Write{"first is rewritten": firstFence.Put("1"), "second is deleted": secondFence.Delete()} {
		t.Run("stops every write once the "+name, func(t *testing.T) {
			ctx, write := fenced(), clientv3.OpPut(fencedKey, "2")
			put(fencedKey)
			revision, err := keyspace.CommitAt(t.Context(), store, nil, topple)
			require.NoError(t, err)
			for _, op := range []clientv3.Op{
				write, clientv3.OpDelete(fencedKey), clientv3.OpTxn(nil, []clientv3.Op{write}, nil), clientv3.OpTxn(never, []clientv3.Op{write}, nil),
				clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpTxn(never, nil, []clientv3.Op{write})}, nil),
			} {
				_, err := store.Do(ctx, op)
				require.ErrorIs(t, err, keyspace.ErrFenced)
			}
			_, err = store.Txn(ctx).If(never...).Else(write).Commit()
			require.ErrorContains(t, err, "cannot fence")
			after, err := keyspace.Key[string](fencedKey).Read(ctx, store)
			require.NoError(t, err, "a read needs no fence")
			require.Equal(t, revision, after.ReadAt, "not even an event is stored")
		})
	}

	t.Run("at revision 0 requires that its key is absent", func(t *testing.T) {
		const third keyspace.Key[string] = "/fence/third"
		ctx := third.Fence(t.Context(), 0)
		require.ErrorIs(t, keyspace.Commit(ctx, store, never, third.Put("1")), keyspace.ErrConflict)
		require.NoError(t, third.Set(ctx, store, "1"))
		require.ErrorIs(t, third.Set(ctx, store, "2"), keyspace.ErrFenced)
	})
}
