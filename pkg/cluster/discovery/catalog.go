package discovery

import (
	"context"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/zone"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// List returns the instances of a service, or of all for "", sorted. Like DNS it needs no
// quorum, and skips keys that are not instances.
func List(ctx context.Context, store *clientv3.Client, name string) ([]service.Instance, error) {
	services := zone.Services{}
	_, err := mirror.Read(ctx, store, keyspace.Prefix(service.KeyPrefix(name)), 0, func(kv *mvccpb.KeyValue) error {
		_ = applyService(services, kv) // noded logs it
		return nil
	})
	return services.All(), err
}

// Watch calls changed with what List would return: at the start, after each change and after
// each reconnection. It returns when ctx ends.
func Watch(ctx context.Context, store *clientv3.Client, name string, changed func([]service.Instance)) {
	put := func(services zone.Services, kv *mvccpb.KeyValue) { _ = applyService(services, kv) }
	publish := func(services zone.Services) { changed(services.All()) }
	mirror.FollowMap(ctx, store, keyspace.Prefix(service.KeyPrefix(name)), put, publish, func(error) {})
}
