package agent

import (
	"context"
	"encoding/json"
	"maps"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
)

// followRecords passes on the values below a prefix after each change, by the rest of their keys. It leaves out the values that
// cannot be decoded, and passes on nothing while the store is unreachable.
func followRecords[T any](ctx context.Context, env *Env, prefix string, changed func(map[string]T)) {
	put := func(into map[string]T, kv *mvccpb.KeyValue) {
		name := strings.TrimPrefix(string(kv.Key), prefix)
		var value T
		if json.Unmarshal(kv.Value, &value) != nil { // also if it was deleted
			delete(into, name)
			return
		}
		into[name] = value
	}
	failed := func(err error) { env.Log.WithError(err).WithField("prefix", prefix).Debug("cannot follow the store") } // the session reports it
	mirror.FollowMap(ctx, env.Store, keyspace.Prefix(prefix), put, func(byName map[string]T) { changed(maps.Clone(byName)) }, failed)
}
