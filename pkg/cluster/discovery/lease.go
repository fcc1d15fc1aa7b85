package discovery

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// An ownLease stands in for the node's, in programs other than noded. One goroutine uses it.
type ownLease struct {
	store *clientv3.Client
	id    clientv3.LeaseID
	alive context.Context // nil before the first grant
	end   context.CancelFunc
}

func (l *ownLease) session(ctx context.Context) (clientv3.LeaseID, <-chan struct{}, error) {
	if l.alive != nil && l.alive.Err() == nil {
		return l.id, l.alive.Done(), nil
	}
	granted, err := l.store.Grant(ctx, int64(registry.Settings{}.LeaseTTL()/time.Second))
	if err != nil {
		return 0, nil, err
	}
	alive, end := context.WithCancel(context.WithoutCancel(ctx))
	renewals, err := l.store.KeepAlive(alive, granted.ID)
	if err != nil {
		end()
		return 0, nil, err
	}
	go func() {
		defer end()
		for range renewals { // until the lease is lost
			continue
		}
	}()
	l.id, l.alive, l.end = granted.ID, alive, end
	return l.id, alive.Done(), nil
}

// stop leaves the lease to expire.
func (l *ownLease) stop() {
	if l.end != nil {
		l.end()
	}
}
