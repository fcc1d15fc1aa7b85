package keyspace

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Timeout limits each request.
const Timeout = 15 * time.Second

// A Write is a put or a deletion in a transaction.
type Write = clientv3.Op

// A Condition is what a transaction requires.
type Condition = clientv3.Cmp

// ErrConflict says that nothing was written, because a condition did not hold.
var ErrConflict = errors.New("somebody else has changed the store meanwhile")

// Put returns the write of a value.
func (k Key[T]) Put(value T) Write { return clientv3.OpPut(string(k), encode(value)) }

// PutUnder is Put for a key that ends with a lease.
func (k Key[T]) PutUnder(lease clientv3.LeaseID, value T) Write {
	return clientv3.OpPut(string(k), encode(value), clientv3.WithLease(lease))
}

// Delete returns the deletion of the key.
func (k Key[T]) Delete() Write { return clientv3.OpDelete(string(k)) }

// DeleteAll returns the deletion of all keys of the map.
func (m Map[T]) DeleteAll() Write { return clientv3.OpDelete(string(m), clientv3.WithPrefix()) }

// Unchanged is the condition that the key was last written at a revision, or is absent with 0.
func (k Key[T]) Unchanged(revision int64) Condition {
	return clientv3.Compare(clientv3.ModRevision(string(k)), "=", revision)
}

// Absent is the condition that the key does not exist.
func (k Key[T]) Absent() Condition { return k.Unchanged(0) }

// Present is the condition that the key exists.
func (k Key[T]) Present() Condition { return clientv3.Compare(clientv3.ModRevision(string(k)), ">", 0) }

// Remove deletes the key without a condition.
func (k Key[T]) Remove(ctx context.Context, store clientv3.KV) error {
	return Commit(ctx, store, nil, k.Delete())
}

// WrittenOnce is the condition that the key has the value with which it was created.
func (k Key[T]) WrittenOnce() Condition { return clientv3.Compare(clientv3.Version(string(k)), "=", 1) }

// Under is the condition that the key ends with a lease.
func (k Key[T]) Under(lease clientv3.LeaseID) Condition {
	return clientv3.Compare(clientv3.LeaseValue(string(k)), "=", lease)
}

// NotAfter is the condition that the key was not written after a revision. It does not notice a deletion.
func (k Key[T]) NotAfter(revision int64) Condition {
	return clientv3.Compare(clientv3.ModRevision(string(k)), "<", revision+1)
}

// NoneAfter is the condition that no key of the map was written after a revision. It does not notice a deletion.
func (m Map[T]) NoneAfter(revision int64) Condition {
	return clientv3.Compare(clientv3.ModRevision(string(m)), "<", revision+1).WithPrefix()
}

// NoneCreatedAfter is the condition that the map has got no new key after a revision.
func (m Map[T]) NoneCreatedAfter(revision int64) Condition {
	return clientv3.Compare(clientv3.CreateRevision(string(m)), "<", revision+1).WithPrefix()
}

// Unless returns a write that is left out if a condition holds. The rest of its transaction goes ahead.
func Unless(condition Condition, write Write) Write {
	return clientv3.OpTxn([]Condition{condition}, nil, []Write{write})
}

// Commit makes all writes or, with ErrConflict, none.
func Commit(ctx context.Context, store clientv3.KV, conditions []Condition, writes ...Write) error {
	_, err := CommitAt(ctx, store, conditions, writes...)
	return err
}

// CommitAt is Commit that returns the revision of the writes.
func CommitAt(ctx context.Context, store clientv3.KV, conditions []Condition, writes ...Write) (revision int64, err error) {
	reply, err := Request(ctx, store, conditions, writes...)
	if err != nil {
		return 0, err
	}
	if !reply.Succeeded {
		return 0, ErrConflict
	}
	return reply.Header.GetRevision(), nil
}

// Retry repeats a read and its commit for as long as they end with ErrConflict.
func Retry(attempt func() error) error {
	for {
		if err := attempt(); !errors.Is(err, ErrConflict) {
			return err
		}
	}
}

// Request runs any transaction within Timeout. It is for code that passes on the requests of others.
func Request(ctx context.Context, store clientv3.KV, conditions []Condition, ops ...clientv3.Op) (*clientv3.TxnResponse, error) {
	return requestWithin(ctx, Timeout, store, conditions, ops)
}

func requestWithin(ctx context.Context, limit time.Duration, store clientv3.KV, conditions []Condition, ops []clientv3.Op) (*clientv3.TxnResponse, error) {
	hasTime := ctx.Err() == nil // otherwise the store is not even asked
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	began := time.Now()
	reply, err := store.Txn(ctx).If(conditions...).Then(ops...).Commit()
	if hasTime && errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("cannot reach a quorum of the store within %v: %w", min(limit, time.Since(began).Round(time.Second)), err)
	}
	return reply, err
}

// WithLease keeps a new lease alive while use runs. The node's own lease would not do: the node
// role may not renew a lease that holds an operator's key.
func WithLease(ctx context.Context, store clientv3.Lease, ttl time.Duration, use func(clientv3.LeaseID) error) error {
	limited, cancel := context.WithTimeout(ctx, Timeout)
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
