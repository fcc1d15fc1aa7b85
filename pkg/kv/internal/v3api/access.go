package v3api

import (
	"context"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
	"github.com/corebox-os/corebox/pkg/kv/policy"
)

// Who may do what is asked here, and nowhere else in this package. What is read is to be
// looked up before: then nobody sees what was written after his rights went.

// caller returns who asks, for the log: whether he may is decided when the change is
// applied. Nil is nobody in particular.
func (a *api) caller(ctx context.Context) (*etcdserverpb.RequestHeader, error) {
	c, err := a.config.Callers.Caller(ctx)
	if err != nil || c == (auth.Caller{}) {
		return nil, err
	}
	return &etcdserverpb.RequestHeader{Username: c.Name, AuthRevision: c.Revision}, nil
}

// permit says whether the caller may have a request done that does not go into the log.
func (a *api) permit(ctx context.Context, r *etcdserverpb.InternalRaftRequest) error {
	c, err := a.config.Callers.Caller(ctx)
	if err != nil {
		return err
	}
	return a.Auth().View().Permit(c, r, a.Leases().Keys)
}

// mayRead says whether the caller may read a range.
func (a *api) mayRead(ctx context.Context, key, end []byte) error {
	if err := policy.Of(ctx).Read(key, end); err != nil {
		return err
	}
	c, err := a.config.Callers.Caller(ctx)
	if err != nil {
		return err
	}
	return a.Auth().View().Read(c, key, end)
}

// mayReadTxn says whether the caller may do a transaction that only reads.
func (a *api) mayReadTxn(ctx context.Context, r *etcdserverpb.TxnRequest) error {
	return a.permit(ctx, &etcdserverpb.InternalRaftRequest{Txn: r})
}

// isUser says whether the caller has a name, which everybody needs when there are users.
func (a *api) isUser(ctx context.Context) error {
	c, err := a.config.Callers.Caller(ctx)
	if err == nil && c.Name == "" && a.Auth().View().Enabled {
		return rpctypes.ErrGRPCUserEmpty
	}
	return err
}

// isAdmin says whether the caller may look after the store.
func (a *api) isAdmin(ctx context.Context) error {
	if err := policy.Of(ctx).Admin(); err != nil {
		return err
	}
	return a.isRoot(ctx)
}

// isRoot is isAdmin without the access policy.
func (a *api) isRoot(ctx context.Context) error {
	c, err := a.config.Callers.Caller(ctx)
	if err != nil {
		return err
	}
	return a.Auth().View().Admin(c)
}

// mayRenew says whether the caller may keep a lease, and with it its keys, alive: who may
// end it may.
func (a *api) mayRenew(ctx context.Context, lease int64) error {
	if err := policy.Of(ctx).Lease(lease, a.Leases().Keys); err != nil {
		return err
	}
	if err := a.isUser(ctx); err != nil {
		return err
	}
	return a.permit(ctx, &etcdserverpb.InternalRaftRequest{LeaseRevoke: &etcdserverpb.LeaseRevokeRequest{ID: lease}})
}

// maySeeLease says whether the caller may know of a lease: whoever may read all its keys.
func (a *api) maySeeLease(ctx context.Context, lease int64) error {
	if !a.Auth().View().Enabled {
		return nil
	}
	for _, key := range a.Leases().Keys(lease) {
		if err := a.mayRead(ctx, []byte(key), nil); err != nil {
			return err
		}
	}
	return nil
}

func (a *api) mayReadAll(ctx context.Context, keys [][]byte) error {
	for _, key := range keys {
		if err := a.mayRead(ctx, key, nil); err != nil {
			return err
		}
	}
	return nil
}
