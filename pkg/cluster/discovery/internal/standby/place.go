package standby

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/lockqueue"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
)

// A queueKey is this node's key in a queue. Every write names the revision that it has read, so one
// that arrives after its timeout changes nothing that a later round relies on.
type queueKey struct {
	store       *clientv3.Client
	prefix, key string

	lease clientv3.LeaseID // 0 before the first grant
	ttl   time.Duration    // of the lease
}

func (p *queueKey) taken() bool { return p.lease != 0 }

// renew returns the queue, in which the node's key will last for ttl from the time of the call.
func (p *queueKey) renew(ctx context.Context, ttl time.Duration, claim lockqueue.Candidacy) (lockqueue.Queue, error) {
	if err := p.renewLease(ctx, ttl); err != nil {
		return nil, err
	}
	key := keyspace.Key[lockqueue.Candidacy](p.key)
	for {
		queue, err := lockqueue.Read(ctx, p.store, p.prefix)
		if err != nil {
			return nil, err
		}
		own, _ := queue.Find(p.key)
		if own.Lease == p.lease && own.Value == key.Encode(claim) {
			return queue, nil
		}
		// A key keeps its place when it gets another lease, as after a restart of noded.
		if _, err := keyspace.Request(ctx, p.store, []keyspace.Condition{key.Unchanged(own.Modified)}, key.PutUnder(p.lease, claim)); err != nil {
			return nil, err
		}
	}
}

func (p *queueKey) renewLease(ctx context.Context, ttl time.Duration) error {
	if p.taken() && p.ttl == ttl {
		_, err := p.store.KeepAliveOnce(ctx, p.lease)
		if !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return err
		}
	}
	granted, err := p.store.Grant(ctx, int64(ttl/time.Second))
	if err != nil {
		return err
	}
	p.lease, p.ttl = granted.ID, ttl
	return nil
}

// leave deletes the key.
func (p *queueKey) leave(ctx context.Context) error {
	key := keyspace.Key[lockqueue.Candidacy](p.key)
	for {
		own, err := key.Fetch(ctx, p.store)
		if err != nil || !own.Exists() {
			return err
		}
		if _, err := keyspace.Request(ctx, p.store, []keyspace.Condition{key.Unchanged(own.Revision)}, key.Delete()); err != nil {
			return err
		}
	}
}

// watch pokes wake at each change of the queue, until ctx ends. It only saves time.
func (p *queueKey) watch(ctx context.Context, wake chan<- struct{}) {
	mirror.Follow(ctx, p.store, keyspace.Prefix(p.prefix), mirror.Follower{
		Load:   func() (func(*mvccpb.KeyValue), func()) { return func(*mvccpb.KeyValue) {}, func() { tasks.Wake(wake) } },
		Change: func([]*mvccpb.Event) { tasks.Wake(wake) },
		Failed: func(error) {}, // the rounds report it
	})
}
