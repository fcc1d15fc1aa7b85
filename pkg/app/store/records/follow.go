package records

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/mirror"
)

// Follow calls visit now, after each change, and every second while visit asks to be polled.
// It returns the first error.
func (m *Cache) Follow(ctx context.Context, store *clientv3.Client, visit func() (poll bool, err error)) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(clientv3.WithRequireLeader(ctx))
	defer cancel(nil)
	changes := make(chan []*mvccpb.Event)
	watcher.Go(func() {
		cancel(mirror.Watch(ctx, store, m.Ranges, m.Loaded, func(events []*mvccpb.Event) bool {
			select {
			case changes <- events:
				return true
			case <-ctx.Done():
				return false
			}
		}))
	})
	for {
		poll, err := visit()
		if err != nil {
			return err
		}
		var tick <-chan time.Time
		if poll {
			tick = time.After(time.Second)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("cannot watch the groups: %w", context.Cause(ctx))
		case <-tick:
		case events := <-changes:
			m.Apply(events)
		}
	}
}
