package upgrades

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Submit stores the orders after a request. The store has the role operator. accept may refuse the result.
// A failure of the store has the code errcode.NoStore.
func Submit(ctx context.Context, store clientv3.KV, r Request, c Caller, accept func(Orders) error) (Orders, error) {
	ctx, cancel := context.WithTimeout(ctx, keyspace.Timeout)
	defer cancel()
	for {
		state, err := Read(ctx, store)
		if err != nil {
			return Orders{}, errcode.NoStore.Mark(err)
		}
		entries, _, err := registry.List(ctx, store)
		if err != nil {
			return Orders{}, errcode.NoStore.Mark(err)
		}
		next, err := state.After(r, c, entries, time.Now().UTC())
		if err != nil {
			return Orders{}, err
		}
		if err := accept(next); err != nil {
			return Orders{}, err
		}
		described := events.With(ctx, r.event(c, next))
		if r.isRepetition(state.Orders, next) {
			described = events.Quiet(ctx)
		}
		reply, err := keys.Commit(described, store, []clientv3.Cmp{keys.Unchanged(layout.UpgradeOrders, state.Revision)}, clientv3.OpPut(layout.UpgradeOrders, Encode(next)))
		if err != nil {
			return Orders{}, errcode.NoStore.Mark(fmt.Errorf("cannot store the order: %w", err))
		}
		if reply.Succeeded {
			return next, nil
		}
	}
}
