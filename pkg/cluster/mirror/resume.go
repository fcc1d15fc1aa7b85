package mirror

import (
	"bytes"
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
)

// A bookmark describes a copy of a range well enough to ask a member whether it has the same.
// When a replica dies, thousands of nodes reconnect, and reading every range again would take
// time that grows with the square of the cluster's size.
type bookmark struct {
	cluster  uint64
	revision int64 // up to which the copy is complete
	count    int64
	// newest is the last put. If a store has that one, it had the same history up to it.
	newest        *mvccpb.KeyValue
	newestDeleted bool
}

func (b *bookmark) load(kv *mvccpb.KeyValue) {
	b.count++
	if b.newest == nil || kv.ModRevision > b.newest.ModRevision {
		b.newest = kv
	}
}

func (b *bookmark) advance(events []*mvccpb.Event) {
	for _, event := range events {
		b.revision = event.Kv.ModRevision
		if event.Type == mvccpb.DELETE {
			b.count--
			b.newestDeleted = b.newestDeleted || bytes.Equal(event.Kv.Key, b.newest.GetKey())
			continue
		}
		if event.Kv.Version == 1 {
			b.count++
		}
		b.newest, b.newestDeleted = event.Kv, false
	}
}

// resume reports whether the store has the copy, so that a watch can go on from b.revision.
// A copy that fits into one response is not worth the question.
func (b *bookmark) resume(ctx context.Context, client *clientv3.Client, r keyspace.Range) (bool, error) {
	if b.count <= page {
		return false, nil
	}
	same, err := b.matches(ctx, client, r, b.revision)
	if errors.Is(err, rpctypes.ErrCompacted) { // as for every range that seldom changes
		same, err = b.matches(ctx, client, r, 0)
	}
	if errors.Is(err, rpctypes.ErrCompacted) || errors.Is(err, rpctypes.ErrFutureRev) {
		return false, nil
	}
	return same, err
}

// matches compares the copy with the range at a revision; 0 is the latest, which then becomes b's.
func (b *bookmark) matches(ctx context.Context, client *clientv3.Client, r keyspace.Range, revision int64) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	newestAt := revision
	if b.newestDeleted {
		newestAt = b.newest.ModRevision
	}
	stale, all, at := clientv3.WithSerializable(), clientv3.WithRange(r.End), clientv3.WithRev(revision)
	reply, err := client.Txn(ctx).Then(
		clientv3.OpGet(r.Key, stale, all, at, clientv3.WithCountOnly()),
		clientv3.OpGet(r.Key, stale, all, at, clientv3.WithMinModRev(b.newest.ModRevision+1), clientv3.WithLimit(1), clientv3.WithKeysOnly()),
		clientv3.OpGet(string(b.newest.Key), stale, clientv3.WithRev(newestAt)),
	).Commit()
	if err != nil {
		return false, err
	}
	count := reply.Responses[0].GetResponseRange().Count
	newer := reply.Responses[1].GetResponseRange().Kvs
	newest := reply.Responses[2].GetResponseRange().Kvs
	sameNewest := len(newer) == 0 && len(newest) == 1 && samePut(newest[0], b.newest)
	if reply.Header.ClusterId != b.cluster || count != b.count || !sameNewest {
		return false, nil
	}
	if revision == 0 {
		b.revision = reply.Header.Revision
	}
	return true, nil
}

func samePut(a, b *mvccpb.KeyValue) bool {
	return a.ModRevision == b.ModRevision && a.Lease == b.Lease && bytes.Equal(a.Value, b.Value)
}
