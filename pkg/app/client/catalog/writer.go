package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/control/keys"
)

// A Writer has all of this package's ways to change the cluster: Set, SetBackups, WithClaim and EndClaim. A Catalog has none.
type Writer struct {
	Store clientv3.KV
	// Access is how built images reach the replicas.
	Access local.Access
	// Fence has conditions that each change of a group needs besides its own.
	Fence []clientv3.Cmp
}

// NewWriter returns the Writer for a client with these credentials. A deployer writes through a replica's gateway.
func NewWriter(store *clientv3.Client, access local.Access) Writer {
	return Writer{Store: storeFor(store, access), Access: access}
}

// commit returns ErrStale if a condition does not hold. Its other errors complete "cannot ...".
func (w Writer) commit(ctx context.Context, action string, conditions []clientv3.Cmp, ops ...clientv3.Op) error {
	reply, err := keys.Commit(ctx, w.Store, slices.Concat(w.Fence, conditions), ops...)
	if err != nil {
		return fmt.Errorf("cannot %s: %w", action, err)
	}
	if !reply.Succeeded {
		return ErrStale
	}
	return nil
}

// create leaves a key alone that exists.
func (w Writer) create(ctx context.Context, action, key, value string) error {
	err := w.commit(ctx, action, []clientv3.Cmp{keys.Unchanged(key, 0)}, clientv3.OpPut(key, value))
	if errors.Is(err, ErrStale) {
		return nil
	}
	return err
}
