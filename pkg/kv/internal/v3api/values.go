package v3api

import (
	"context"
	"errors"
	"math"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// unreadable returns the client's error for a value that could not be read from the disk.
func unreadable(cause error) error {
	if errors.Is(cause, mvcc.ErrCompacted) {
		return rpctypes.ErrGRPCCompacted
	}
	return apply.Unreadable(cause)
}

// minCopies is how many bytes of values a request may have in memory at once, whatever the quota.
const minCopies = 64 << 20

// freeSingles is how many operations on one key a transaction may have before they count. Looking
// them up would slow Kubernetes' writes.
const freeSingles = 4

// A copyBudget refuses a request that needs more values in memory at once than the member can afford.
type copyBudget struct {
	view        *mvcc.View
	used, limit int64
	singles     int // operations on one key
}

func (a *api) copies(view *mvcc.View) *copyBudget {
	_, quota := a.Memory()
	if quota < 0 {
		quota = math.MaxInt64
	}
	return &copyBudget{view: view, limit: max(quota/4, minCopies)}
}

func (b *copyBudget) txn(r *etcdserverpb.TxnRequest) error {
	if err := b.branch(r.Success); err != nil {
		return err
	}
	return b.branch(r.Failure)
}

func (b *copyBudget) branch(operations []*etcdserverpb.RequestOp) error {
	for _, op := range operations {
		var err error
		switch op := op.Request.(type) {
		case *etcdserverpb.RequestOp_RequestRange:
			err = b.get(op.RequestRange)
		case *etcdserverpb.RequestOp_RequestPut:
			err = b.put(op.RequestPut)
		case *etcdserverpb.RequestOp_RequestDeleteRange:
			err = b.delete(op.RequestDeleteRange)
		case *etcdserverpb.RequestOp_RequestTxn:
			err = b.txn(op.RequestTxn)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *copyBudget) put(r *etcdserverpb.PutRequest) error {
	if !r.PrevKv && !r.IgnoreValue {
		return nil
	}
	return b.get(&etcdserverpb.RangeRequest{Key: r.Key})
}

func (b *copyBudget) delete(r *etcdserverpb.DeleteRangeRequest) error {
	if !r.PrevKv {
		return nil
	}
	return b.get(&etcdserverpb.RangeRequest{Key: r.Key, RangeEnd: r.RangeEnd})
}

// get takes the first keys of a range for those that its order would choose.
func (b *copyBudget) get(r *etcdserverpb.RangeRequest) error {
	sortsValues := r.SortTarget == etcdserverpb.RangeRequest_VALUE
	readsValues := sortsValues || !r.KeysOnly
	if r.CountOnly || !readsValues {
		return nil
	}
	if len(r.RangeEnd) == 0 && b.singles < freeSingles {
		b.singles++
		return nil
	}
	from, to := apply.Bounds(r.Key, r.RangeEnd)
	found := int64(0)
	for v, err := range b.view.Range(from, to, r.Revision) {
		enough := r.Limit > 0 && found == r.Limit && !sortsValues
		if err != nil || enough { // the request reports an error itself
			return nil
		}
		if !sortsValues && filteredOut(r, v) {
			continue
		}
		found++
		b.used += int64(v.ValueSize())
		if b.used > b.limit {
			return status.Errorf(codes.ResourceExhausted, "etcdserver: the request needs more than the limit of %d MiB of values in memory; use a limit, or a plain range over gRPC", b.limit>>20)
		}
	}
	return nil
}

func filteredOut(r *etcdserverpb.RangeRequest, v *mvcc.Version) bool {
	outside := func(revision, least, most int64) bool {
		above := most != 0 && revision > most
		return revision < least || above
	}
	return outside(v.Mod, r.MinModRevision, r.MaxModRevision) || outside(v.Create, r.MinCreateRevision, r.MaxCreateRevision)
}

// admitCopies refuses a range whose values do not fit in memory at once, and reserves for them.
func (a *api) admitCopies(ctx context.Context, view *mvcc.View, r *etcdserverpb.RangeRequest) error {
	copies := a.copies(view)
	if err := copies.get(r); err != nil {
		return err
	}
	return a.reserve(ctx, copies.used)
}
