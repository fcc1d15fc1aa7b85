package upgrades

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/errcode"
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
		err = keyspace.Commit(described, store, []keyspace.Condition{OrdersKey.Unchanged(state.Revision)}, OrdersKey.Put(next))
		switch {
		case err == nil:
			return next, nil
		case !errors.Is(err, keyspace.ErrConflict):
			return Orders{}, errcode.NoStore.Mark(fmt.Errorf("cannot store the order: %w", err))
		}
	}
}
