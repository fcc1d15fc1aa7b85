package apply

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/tree"
)

// Bounds is tree.Bounds.
func Bounds(key, end []byte) (from, to []byte) { return tree.Bounds(key, end) }

// KeyValue returns a version as clients see it. It shares the version's bytes.
func KeyValue(v *mvcc.Version) *mvccpb.KeyValue {
	kv := keyOnly(v)
	kv.Value = v.Value()
	return kv
}

func keyOnly(v *mvcc.Version) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{Key: v.Key(), CreateRevision: v.Create, ModRevision: v.Mod, Version: v.Count, Lease: v.Lease}
}

// Found is the answer to a read.
type Found struct {
	Rev      int64 // of the store
	Versions []*mvcc.Version
	More     bool  // the limit kept some back
	Count    int64 // of the keys in the range, whatever the filters and the limit say
}

// Find answers a read from a view of the store.
func Find(view *mvcc.View, r *etcdserverpb.RangeRequest) (Found, error) {
	found := Found{Rev: view.Rev}
	if len(r.RangeEnd) == 0 && !r.CountOnly && !filtered(r) {
		v, err := view.Get(r.Key, r.Revision)
		if err != nil {
			return found, Status(err)
		}
		if v != nil {
			found.Versions, found.Count = []*mvcc.Version{v}, 1
		}
		return found, nil
	}
	from, to := Bounds(r.Key, r.RangeEnd)
	count, err := view.Count(from, to, r.Revision)
	if err != nil {
		return found, Status(err)
	}
	found.Count = int64(count)
	if r.CountOnly {
		return found, nil
	}
	if found.Versions, err = collect(view, from, to, r); err != nil {
		return found, Status(err)
	}
	if r.Limit > 0 && int64(len(found.Versions)) > r.Limit {
		found.Versions, found.More = found.Versions[:r.Limit], true
	}
	return found, nil
}

// Response returns what was found as the message that clients get.
func (f Found) Response(keysOnly bool) *etcdserverpb.RangeResponse {
	resp := &etcdserverpb.RangeResponse{Header: &etcdserverpb.ResponseHeader{Revision: f.Rev}, More: f.More, Count: f.Count}
	for _, v := range f.Versions {
		kv := keyOnly(v)
		if !keysOnly {
			kv.Value = v.Value()
		}
		resp.Kvs = append(resp.Kvs, kv)
	}
	return resp
}

// Range answers a read within a transaction.
func Range(view *mvcc.View, r *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	found, err := Find(view, r)
	if err != nil {
		return nil, err
	}
	return found.Response(r.KeysOnly), nil
}

// collect returns what the request asks for, in its order, and one more than its limit if
// there is more. One that names no order has what comes first by key, and only that sorted:
// so does etcd.
func collect(view *mvcc.View, from, to []byte, r *etcdserverpb.RangeRequest) ([]*mvcc.Version, error) {
	order := compare(r)
	early := r.Limit > 0 && (order == nil || r.SortOrder == etcdserverpb.RangeRequest_NONE && !filtered(r))
	var found []*mvcc.Version
	for v, err := range view.Range(from, to, r.Revision) {
		if err != nil {
			return nil, err
		}
		if v.Mod < r.MinModRevision || r.MaxModRevision != 0 && v.Mod > r.MaxModRevision ||
			v.Create < r.MinCreateRevision || r.MaxCreateRevision != 0 && v.Create > r.MaxCreateRevision {
			continue
		}
		found = append(found, v)
		if early && int64(len(found)) > r.Limit {
			break
		}
	}
	if order != nil {
		slices.SortStableFunc(found, order)
	}
	return found, nil
}

func filtered(r *etcdserverpb.RangeRequest) bool {
	return r.MinModRevision != 0 || r.MaxModRevision != 0 || r.MinCreateRevision != 0 || r.MaxCreateRevision != 0
}

// compare returns the order that the request asks for, nil for that of the keys, in which
// the store has them. A target other than the key without an order means ascending.
func compare(r *etcdserverpb.RangeRequest) func(a, b *mvcc.Version) int {
	descend := r.SortOrder == etcdserverpb.RangeRequest_DESCEND
	var order func(a, b *mvcc.Version) int
	switch r.SortTarget {
	case etcdserverpb.RangeRequest_VERSION:
		order = func(a, b *mvcc.Version) int { return cmp.Compare(a.Count, b.Count) }
	case etcdserverpb.RangeRequest_CREATE:
		order = func(a, b *mvcc.Version) int { return cmp.Compare(a.Create, b.Create) }
	case etcdserverpb.RangeRequest_MOD:
		order = func(a, b *mvcc.Version) int { return cmp.Compare(a.Mod, b.Mod) }
	case etcdserverpb.RangeRequest_VALUE:
		values := map[*mvcc.Version][]byte{} // each is read from the disk only once
		value := func(v *mvcc.Version) []byte {
			if values[v] == nil {
				values[v] = v.Value()
			}
			return values[v]
		}
		order = func(a, b *mvcc.Version) int { return bytes.Compare(value(a), value(b)) }
	default:
		if !descend {
			return nil
		}
		order = func(a, b *mvcc.Version) int { return bytes.Compare(a.Key(), b.Key()) }
	}
	if descend {
		return func(a, b *mvcc.Version) int { return order(b, a) }
	}
	return order
}

// Status turns errors of the store into those that clients know.
func Status(err error) error {
	switch {
	case errors.Is(err, mvcc.ErrCompacted):
		return rpctypes.ErrGRPCCompacted
	case errors.Is(err, mvcc.ErrFutureRev):
		return rpctypes.ErrGRPCFutureRev
	}
	return err
}

// Unreadable returns the client's error for a value that could not be read from the disk. Clients
// repeat a request that is Unavailable, at another member if they know one.
func Unreadable(cause error) error {
	if errors.Is(cause, mvcc.ErrLost) {
		return status.Error(codes.DataLoss, "etcdserver: "+cause.Error())
	}
	if errors.Is(cause, mvcc.ErrOutOfReach) {
		return status.Error(codes.Aborted, "etcdserver: "+cause.Error())
	}
	return status.Error(codes.Unavailable, "etcdserver: "+cause.Error())
}
