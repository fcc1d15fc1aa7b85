package records

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/control/keys"
)

// Lead calls lead if no other node has a key, which then has this node's name under a lease. Otherwise it waits for that key to
// change, and returns nil. Every write of the leader must be conditional on term, the revision at which it has written the key.
func Lead(ctx context.Context, store *clientv3.Client, key, node string, ttl time.Duration, lead func(term int64) error) error {
	reply, err := keys.Commit(ctx, store, nil, clientv3.OpGet(key))
	if err != nil {
		return err
	}
	var seen int64
	for _, kv := range reply.Responses[0].GetResponseRange().Kvs {
		seen = kv.ModRevision
		if string(kv.Value) != node && kv.Lease != 0 {
			return mirror.Await(ctx, store, reply.Header.Revision, key)
		}
	}
	return keyspace.WithLease(ctx, store, ttl, func(lease clientv3.LeaseID) error {
		// Writing the key again also fences this node's own earlier requests that are still under way.
		reply, err := keys.Commit(ctx, store, []clientv3.Cmp{keys.Unchanged(key, seen)}, clientv3.OpPut(key, node, clientv3.WithLease(lease)))
		if err != nil || !reply.Succeeded {
			return err
		}
		return lead(reply.Header.Revision)
	})
}
