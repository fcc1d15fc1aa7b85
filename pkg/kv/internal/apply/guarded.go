package apply

import (
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// Kubernetes writes with transactions that compare single keys and then put. Like plain puts,
// those of one batch share an edit of the tree, where other transactions each copy a path of it.

// guardedPuts returns the puts that a transaction comes down to, or nil if it does anything else.
func (m *Machine) guardedPuts(r *etcdserverpb.TxnRequest) []*etcdserverpb.RequestOp {
	for _, op := range r.Success {
		if op.GetRequestPut() == nil {
			return nil
		}
	}
	for _, c := range r.Compare {
		if len(c.RangeEnd) > 0 || !holdsFor(c, m.Store.Latest(c.Key)) {
			return nil
		}
	}
	return r.Success
}

// putAll runs a transaction whose compares hold and whose operations are all puts.
func (m *Machine) putAll(puts []*etcdserverpb.RequestOp) (*etcdserverpb.TxnResponse, error) {
	resp := &etcdserverpb.TxnResponse{Header: &etcdserverpb.ResponseHeader{Revision: m.Store.Revision() + 1}, Succeeded: true}
	err := m.changeByPuts(func(txn *mvcc.Txn) error {
		for _, op := range puts {
			put, err := m.put(txn, op.GetRequestPut())
			if err != nil {
				return err
			}
			resp.Responses = append(resp.Responses, &etcdserverpb.ResponseOp{Response: &etcdserverpb.ResponseOp_ResponsePut{ResponsePut: put}})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// changeByPuts is change for a transaction that only puts.
func (m *Machine) changeByPuts(f func(*mvcc.Txn) error) error {
	txn, isCommitted := m.Store.BeginPut(), false
	defer func() {
		if !isCommitted { // also if a value could not be read
			txn.Undo()
		}
	}()
	if err := f(txn); err != nil {
		return err
	}
	err := m.commit(txn)
	isCommitted = err == nil
	return err
}
