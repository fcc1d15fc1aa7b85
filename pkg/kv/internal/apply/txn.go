package apply

import (
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// change runs one transaction. When f fails, nothing has happened.
func (m *Machine) change(f func(*mvcc.Txn) error) error {
	txn := m.Store.Begin()
	if err := f(txn); err != nil {
		return err
	}
	return m.commit(txn)
}

// commit takes the changes of a transaction, unless they are more than a quota allows.
func (m *Machine) commit(txn *mvcc.Txn) error {
	quotas, err := m.Quotas().Next(txn)
	if err != nil {
		return err
	}
	if quotas != nil {
		m.quotas.Store(&quotas)
	}
	changes := txn.Commit()
	for _, v := range changes {
		// Every lease that a put names was found to be there.
		m.Leases.Attach(string(v.Key()), v.Lease)
	}
	// Only now: a lease may lose its last key and gain another in one transaction.
	for _, v := range changes {
		if old := v.Prev(); old != nil {
			m.release(old.Lease)
		}
		m.batch.PutVersion(v)
	}
	return nil
}

func (m *Machine) put(txn *mvcc.Txn, r *etcdserverpb.PutRequest) (*etcdserverpb.PutResponse, error) {
	value, lease := r.Value, r.Lease
	if r.IgnoreValue || r.IgnoreLease {
		old, _ := txn.View().Get(r.Key, 0)
		if old == nil {
			return nil, rpctypes.ErrGRPCKeyNotFound
		}
		if r.IgnoreValue {
			value = old.Value()
		}
		if r.IgnoreLease {
			lease = old.Lease
		}
	}
	if lease != 0 && !m.Leases.Exists(lease) {
		return nil, rpctypes.ErrGRPCLeaseNotFound
	}
	resp := &etcdserverpb.PutResponse{Header: &etcdserverpb.ResponseHeader{Revision: txn.Rev()}}
	if prev := txn.Put(r.Key, value, lease); prev != nil && r.PrevKv {
		resp.PrevKv = KeyValue(prev)
	}
	return resp, nil
}

func (m *Machine) deleteRange(txn *mvcc.Txn, r *etcdserverpb.DeleteRangeRequest) *etcdserverpb.DeleteRangeResponse {
	deleted := txn.Delete(Bounds(r.Key, r.RangeEnd))
	resp := &etcdserverpb.DeleteRangeResponse{Header: &etcdserverpb.ResponseHeader{Revision: txn.View().Rev}, Deleted: int64(len(deleted))}
	if r.PrevKv {
		for _, v := range deleted {
			resp.PrevKvs = append(resp.PrevKvs, KeyValue(v))
		}
	}
	return resp
}

// txn runs a request's operations. Every compare, nested ones too, looks at the store as it
// was before the whole transaction; reads see the writes before them.
func (m *Machine) txn(txn *mvcc.Txn, base *mvcc.View, r *etcdserverpb.TxnRequest) (*etcdserverpb.TxnResponse, error) {
	reads := newReadBudget(base)
	return m.branch(txn, base, r, &reads)
}

func (m *Machine) branch(txn *mvcc.Txn, base *mvcc.View, r *etcdserverpb.TxnRequest, reads *readBudget) (*etcdserverpb.TxnResponse, error) {
	resp, operations := choose(base, r)
	for _, op := range operations {
		result := &etcdserverpb.ResponseOp{}
		switch request := op.Request.(type) {
		case *etcdserverpb.RequestOp_RequestRange:
			if request.RequestRange.Revision > base.Rev {
				return nil, rpctypes.ErrGRPCFutureRev // nobody can know the transaction's own
			}
			found, err := reads.read(txn.View(), request.RequestRange)
			if err != nil {
				return nil, err
			}
			result.Response = &etcdserverpb.ResponseOp_ResponseRange{ResponseRange: found}
		case *etcdserverpb.RequestOp_RequestPut:
			put, err := m.put(txn, request.RequestPut)
			if err != nil {
				return nil, err
			}
			result.Response = &etcdserverpb.ResponseOp_ResponsePut{ResponsePut: put}
		case *etcdserverpb.RequestOp_RequestDeleteRange:
			result.Response = &etcdserverpb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: m.deleteRange(txn, request.RequestDeleteRange)}
		case *etcdserverpb.RequestOp_RequestTxn:
			nested, err := m.branch(txn, base, request.RequestTxn, reads)
			if err != nil {
				return nil, err
			}
			nested.Header.Revision = 0 // only the whole transaction has one
			result.Response = &etcdserverpb.ResponseOp_ResponseTxn{ResponseTxn: nested}
		}
		resp.Responses = append(resp.Responses, result)
	}
	resp.Header.Revision = txn.View().Rev
	return resp, nil
}

// choose looks at a request's compares, and returns what is to be done and a response that
// has no results yet.
func choose(base *mvcc.View, r *etcdserverpb.TxnRequest) (*etcdserverpb.TxnResponse, []*etcdserverpb.RequestOp) {
	resp := &etcdserverpb.TxnResponse{Header: &etcdserverpb.ResponseHeader{}, Succeeded: holds(base, r.Compare)}
	if resp.Succeeded {
		return resp, r.Success
	}
	return resp, r.Failure
}
