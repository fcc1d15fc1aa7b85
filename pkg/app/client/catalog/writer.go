package catalog

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// A Writer has all of this package's ways to change the cluster: Set, SetBackups, WithClaim and EndClaim. A Catalog has none.
type Writer struct {
	Store clientv3.KV
	// Access is how built images reach the replicas.
	Access local.Access
}

// NewWriter returns the Writer for a client with these credentials. A deployer writes through a replica's gateway.
func NewWriter(store *clientv3.Client, access local.Access) Writer {
	return Writer{Store: storeFor(store, access), Access: access}
}

func (w Writer) commit(ctx context.Context, action string, conditions []keyspace.Condition, writes ...keyspace.Write) error {
	return explain(action, keyspace.Commit(ctx, w.Store, conditions, writes...))
}

// explain returns ErrStale if a condition has not held. For other errors, action completes "cannot ...".
func explain(action string, err error) error {
	if errors.Is(err, keyspace.ErrConflict) {
		return ErrStale
	}
	if err != nil {
		return fmt.Errorf("cannot %s: %w", action, err)
	}
	return nil
}

// create leaves a key alone that exists.
func (w Writer) create[T any](ctx context.Context, action string, key keyspace.Key[T], value T) error {
	return explain(action, key.Create(ctx, w.Store, value))
}
