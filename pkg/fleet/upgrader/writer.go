//go:build !client

package upgrader

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// maxOps stays below the store's limit for a transaction, with space for its event.
const maxOps = 100

// A writer stores what the driver has decided, unless another replica drives by now or the orders have changed.
type writer struct {
	store   clientv3.KV
	term    int64
	log     *logrus.Entry
	permits string // as it has last written them
}

func (w *writer) save(ctx context.Context, before, after upgrades.State) (revision int64, err error) {
	changes, permits := before.Changes(after), upgrades.Encode(after.Permits())
	if permits != w.permits {
		changes[layout.RebootPermits] = permits
	}
	// The last transaction has all but the records of a large cluster. So a course never refers to records that are not there.
	rank := func(key string) int {
		node, isRecord := strings.CutPrefix(key, layout.UpgradeRecords)
		switch {
		case !isRecord:
			return 0
		case after.Records[node].Standing == upgrades.Upgrading:
			return 1
		}
		return 2
	}
	sorted := slices.SortedFunc(maps.Keys(changes), func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	revision = before.Revision
	for i, chunk := range slices.Backward(slices.Collect(slices.Chunk(sorted, maxOps))) {
		described := events.Quiet(ctx)
		if event, isNews := upgrades.EventOf(before, after); isNews && i == 0 {
			described = events.With(ctx, event)
			w.log.WithField("release", event.Target).WithField("detail", event.Detail).Info("upgrade")
		}
		written, err := w.commit(described, before.Revision, chunk, changes)
		if err != nil {
			return 0, err
		}
		if slices.Contains(chunk, layout.UpgradeOrders) {
			revision = written
		}
	}
	w.permits = permits
	return revision, nil
}

func (w *writer) commit(ctx context.Context, orders int64, chunk []string, values map[string]string) (revision int64, err error) {
	var ops []clientv3.Op
	for _, key := range chunk {
		op := clientv3.OpPut(key, values[key])
		if values[key] == "" {
			op = clientv3.OpDelete(key)
		}
		ops = append(ops, op)
	}
	reply, err := keys.Commit(ctx, w.store, []clientv3.Cmp{keys.Unchanged(layout.UpgradeDriver, w.term), keys.Unchanged(layout.UpgradeOrders, orders)}, ops...)
	if err != nil {
		return 0, err
	}
	if !reply.Succeeded { // a driver that is deposed learns that from its watch
		return 0, driver.ErrOutdated
	}
	return reply.Header.Revision, nil
}
