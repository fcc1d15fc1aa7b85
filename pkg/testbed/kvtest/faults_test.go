package kvtest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

const key keyspace.Key[string] = "/key"

// inBubble also proves that Close leaves no goroutine behind.
func inBubble(t *testing.T, test func(*testing.T, *kvtest.Store, *kvtest.Conn)) {
	synctest.Test(t, func(t *testing.T) {
		store := kvtest.New()
		conn := store.Dial("a")
		defer conn.Close()
		test(t, store, conn)
	})
}

type watcher struct {
	events int
	err    error
}

func watch(ctx context.Context, conn *kvtest.Conn) *watcher {
	w := &watcher{}
	go func() {
		w.err = mirror.Watch(ctx, conn.Client, []keyspace.Range{key.Range()}, 1, func(events []*mvccpb.Event) bool {
			w.events += len(events)
			return true
		})
	}()
	synctest.Wait()
	return w
}

// hold writes the key under a lease of 9 seconds, which it keeps alive.
func hold(t *testing.T, conn *kvtest.Conn) {
	lease, err := conn.Client.Grant(t.Context(), 9)
	require.NoError(t, err)
	_, err = conn.Client.KeepAlive(context.Background(), lease.ID)
	require.NoError(t, err)
	require.NoError(t, keyspace.Commit(t.Context(), conn.Client, nil, key.PutUnder(lease.ID, "held")))
}

func TestACutClientLosesItsRequestsWatchesAndLeases(t *testing.T) {
	inBubble(t, func(t *testing.T, store *kvtest.Store, conn *kvtest.Conn) {
		hold(t, conn)
		w := watch(t.Context(), conn)
		synctest.Sleep(time.Hour)
		conn.Cut()
		synctest.Sleep(8 * time.Second)
		require.Error(t, w.err)
		require.NotNil(t, store.Get(string(key)))
		require.ErrorIs(t, key.Set(t.Context(), conn.Client, "lost"), context.DeadlineExceeded)
		require.Nil(t, store.Get(string(key)))

		time.AfterFunc(time.Second, conn.Heal)
		require.NoError(t, key.Set(t.Context(), conn.Client, "waited"))
	})
}

func TestADelayedRequestArrivesAfterItsCallerHasGivenUp(t *testing.T) {
	inBubble(t, func(t *testing.T, store *kvtest.Store, conn *kvtest.Conn) {
		conn.Delay(time.Minute)
		require.ErrorIs(t, key.Set(t.Context(), conn.Client, "late"), context.DeadlineExceeded)
		require.Nil(t, store.Get(string(key)))
		synctest.Sleep(time.Minute)
		conn.Delay(time.Second)
		value, err := key.Get(t.Context(), conn.Client)
		require.NoError(t, err)
		require.Equal(t, "late", value)
	})
}

func TestAFrozenWatchNoticesNothingUntilItIsHealed(t *testing.T) {
	inBubble(t, func(t *testing.T, store *kvtest.Store, conn *kvtest.Conn) {
		w := watch(t.Context(), conn)
		conn.Freeze()
		store.Put(string(key), "unseen", 0)
		conn.Cut()
		synctest.Sleep(time.Hour)
		require.Equal(t, watcher{}, *w)
		conn.Heal()
		synctest.Wait()
		require.Equal(t, 1, w.events)
		require.Error(t, w.err)
	})
}

func TestWithoutAQuorumOnlySerializableReadsWork(t *testing.T) {
	inBubble(t, func(t *testing.T, store *kvtest.Store, conn *kvtest.Conn) {
		hold(t, conn)
		patient, strict := watch(t.Context(), conn), watch(clientv3.WithRequireLeader(t.Context()), conn)
		store.SetQuorum(false)
		require.ErrorIs(t, key.Set(t.Context(), conn.Client, "lost"), context.DeadlineExceeded)
		_, err := key.Get(t.Context(), conn.Client)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		value, err := key.Get(t.Context(), conn.Client, keyspace.Stale())
		require.NoError(t, err)
		require.Equal(t, "held", value)
		require.NoError(t, patient.err)
		require.ErrorIs(t, strict.err, rpctypes.ErrGRPCNoLeader)

		store.SetQuorum(true)
		synctest.Sleep(8 * time.Second)
		require.NotNil(t, store.Get(string(key)), "the lease has its whole TTL again")
		synctest.Sleep(time.Second)
		require.Nil(t, store.Get(string(key)), "its holder has given up")
	})
}

func TestTheOracleSeesEachCommitAndTheTraffic(t *testing.T) {
	inBubble(t, func(t *testing.T, store *kvtest.Store, conn *kvtest.Conn) {
		var seen []string
		store.CountsBytes = true
		store.OnCommit = func(c kvtest.Commit) { seen = append(seen, c.Client+":"+string(c.Get(string(key)).GetValue())) }
		watch(t.Context(), conn)
		require.NoError(t, key.Set(t.Context(), conn.Client, "1"))
		store.Put(string(key), string(make([]byte, 1000)), 0)
		synctest.Wait()
		require.Len(t, seen, 2)
		require.Equal(t, "a:1", seen[0])
		traffic := conn.Traffic()
		require.Equal(t, []int{2, 2}, []int{traffic.Requests, traffic.Events})
		require.InDelta(t, 30, traffic.Sent, 20)
		require.InDelta(t, 1100, traffic.Received, 100)

		store.SetMembers(&pb.Member{Name: "a"}, &pb.Member{Name: "b", IsLearner: true})
		list, err := conn.Client.MemberList(t.Context())
		require.NoError(t, err)
		require.True(t, list.Members[1].IsLearner)
	})
}

func TestOldRevisionsAreCompacted(t *testing.T) {
	inBubble(t, func(t *testing.T, store *kvtest.Store, conn *kvtest.Conn) {
		store.History = 1
		for _, value := range []string{"2", "3", "4"} {
			store.Put(string(key), value, 0)
		}
		value, err := key.Get(t.Context(), conn.Client, keyspace.AtRevision(3))
		require.NoError(t, err)
		require.Equal(t, "3", value)
		_, err = key.Get(t.Context(), conn.Client, keyspace.AtRevision(2))
		require.ErrorIs(t, err, rpctypes.ErrCompacted)
		require.ErrorContains(t, watch(t.Context(), conn).err, "compaction")
	})
}
