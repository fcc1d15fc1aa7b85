package apply

import (
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// What some requests do depends on a stored value. If that cannot be read, Apply panics as
// mvcc.Catch describes, and has changed nothing.

// ConcernsKeys reports whether a request is of a kind that CORRUPT refuses.
func ConcernsKeys(r *etcdserverpb.InternalRaftRequest) bool {
	isV2 := len(r.ProtoReflect().GetUnknown()) > 0
	return r.Put != nil || r.DeleteRange != nil || r.Txn != nil || r.Range != nil || r.Compaction != nil || r.LeaseGrant != nil || r.LeaseRevoke != nil || isV2
}

// Foresee reads the values that would decide what a request does in a view, and fails if it cannot.
func Foresee(view *mvcc.View, r *etcdserverpb.InternalRaftRequest) (err error) {
	defer mvcc.Catch(func(cause error) { err = cause })
	foreseePut(view, r.Put)
	foreseeTxn(view, r.Txn)
	if v2, _ := v2store.Unwrap(r); v2 != nil && isConditional(v2) {
		touch(view, []byte(v2.Path))
	}
	return nil
}

func isConditional(r *v2store.Request) bool {
	return r.Refresh || r.Op == v2store.OpSwap || r.Op == v2store.OpCompareDelete
}

func touch(view *mvcc.View, key []byte) {
	if v, _ := view.Get(key, 0); v != nil {
		v.Value()
	}
}

func foreseePut(view *mvcc.View, r *etcdserverpb.PutRequest) {
	if r.GetIgnoreValue() {
		touch(view, r.Key)
	}
}

func foreseeTxn(view *mvcc.View, r *etcdserverpb.TxnRequest) {
	if r == nil {
		return
	}
	for _, c := range r.Compare {
		if c.Target == etcdserverpb.Compare_VALUE {
			holdsOne(view, c)
		}
	}
	for _, branch := range [...][]*etcdserverpb.RequestOp{r.Success, r.Failure} {
		for _, op := range branch {
			foreseePut(view, op.GetRequestPut())
			foreseeTxn(view, op.GetRequestTxn())
		}
	}
}

// ApplyInDoubt is ApplyUnanswered from the first request on whose outcome could not be told, for the
// last copy of a store. Even the revisions are uncertain after that. So it applies only what is
// unconditional, and marks as lost every key that another request may have written.
func (m *Machine) ApplyInDoubt(r *etcdserverpb.InternalRaftRequest, now time.Time) error {
	if err := m.admit(r); err != nil {
		return err
	}
	view := m.Store.Newest()
	var keys [][]byte
	switch v2, _ := v2store.Unwrap(r); {
	case r.Put.GetIgnoreValue():
		keys = append(keys, r.Put.Key)
	case r.Txn != nil && !isUnconditional(r.Txn):
		keys = mayWrite(view, r.Txn)
	case v2 != nil && isConditional(v2):
		if err := m.alarmed(true, false); err != nil {
			return err
		}
		keys = append(keys, []byte(v2.Path))
	default:
		_, err := m.ApplyUnanswered(r, now)
		return err
	}
	txn := m.Store.Begin()
	for _, key := range keys {
		txn.PutLost(key)
	}
	for _, v := range txn.Commit() {
		_ = m.Leases.Attach(string(v.Key()), 0) // only a lease that is missing fails it
		m.batch.PutVersion(v)
	}
	return nil
}

func isUnconditional(r *etcdserverpb.TxnRequest) bool {
	isPlain := func(op *etcdserverpb.RequestOp) bool {
		return op.GetRequestTxn() == nil && !op.GetRequestPut().GetIgnoreValue()
	}
	return len(r.Compare) == 0 && every(r, isPlain)
}

// mayWrite returns the keys that either branch of a transaction changes.
func mayWrite(view *mvcc.View, r *etcdserverpb.TxnRequest) (keys [][]byte) {
	for _, op := range slices.Concat(r.Success, r.Failure) {
		switch op := op.Request.(type) {
		case *etcdserverpb.RequestOp_RequestPut:
			keys = append(keys, op.RequestPut.Key)
		case *etcdserverpb.RequestOp_RequestDeleteRange:
			from, to := Bounds(op.RequestDeleteRange.Key, op.RequestDeleteRange.RangeEnd)
			for v := range view.Range(from, to, 0) { //nolint:errcheck // the newest revision can always be read
				keys = append(keys, v.Key())
			}
		case *etcdserverpb.RequestOp_RequestTxn:
			keys = append(keys, mayWrite(view, op.RequestTxn)...)
		}
	}
	return keys
}
