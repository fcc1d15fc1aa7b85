package records

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/keys"
	"github.com/corebox-os/corebox/pkg/base/clock"
)

// Retry calls attempt until ctx ends, and pauses after each failure.
func Retry(ctx context.Context, attempt func() error, failed func(error)) {
	for delay := time.Second; ctx.Err() == nil; {
		began := time.Now()
		err := attempt()
		if err == nil || time.Since(began) > time.Minute {
			delay = time.Second
		}
		if err != nil && ctx.Err() == nil {
			failed(err)
			clock.Sleep(ctx, delay)
			delay = min(2*delay, 8*time.Second)
		}
	}
}

// WithLease keeps a new lease alive while use runs. The node's own lease would not do: the node
// role may not renew a lease that holds an operator's key.
func WithLease(ctx context.Context, store clientv3.Lease, ttl time.Duration, use func(clientv3.LeaseID) error) error {
	limited, cancel := context.WithTimeout(ctx, keys.Timeout)
	defer cancel()
	lease, err := store.Grant(limited, int64(ttl/time.Second))
	if err != nil {
		return err
	}
	alive, end := context.WithCancel(ctx)
	defer func() {
		end()
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_, _ = store.Revoke(last, lease.ID) // it expires otherwise
	}()
	if _, err := store.KeepAlive(alive, lease.ID); err != nil { // its loss shows as the deletion of its keys
		return err
	}
	return use(lease.ID)
}
