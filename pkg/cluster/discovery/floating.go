package discovery

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/lockqueue"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// ReadFloating returns the node that holds each floating address.
func ReadFloating(ctx context.Context, store clientv3.KV) (map[netip.Addr]string, error) {
	queue, err := lockqueue.Read(ctx, store, layout.Locks)
	return queue.Floating(), err
}

// FollowFloating calls changed whenever ReadFloating would return something else, until ctx ends. The new holder of a lock learns
// of it by the same event, so the call comes no later than its address.
func FollowFloating(ctx context.Context, store *clientv3.Client, changed func(map[netip.Addr]string)) {
	put := func(entries map[string]lockqueue.Entry, kv *mvccpb.KeyValue) {
		if kv.Version == 0 {
			delete(entries, string(kv.Key))
		} else {
			entries[string(kv.Key)] = lockqueue.EntryOf(kv)
		}
	}
	var last map[netip.Addr]string
	publish := func(entries map[string]lockqueue.Entry) {
		now := lockqueue.Sorted(slices.Collect(maps.Values(entries))).Floating()
		if !maps.Equal(now, last) {
			last = now
			changed(now)
		}
	}
	mirror.FollowMap(ctx, store, keyspace.Prefix(layout.Locks), put, publish, func(error) {}) // noded's session reports a failure
}
