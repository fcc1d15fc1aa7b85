package apply

import (
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// ApplyUnanswered is Apply for a request whose response nobody waits for. The response has no values,
// which might have to come from the disk and need not fit in this member's memory. It changes r.
func (m *Machine) ApplyUnanswered(r *etcdserverpb.InternalRaftRequest, now time.Time) (proto.Message, error) {
	if err := m.admit(r); err != nil { // FIRST, because prev_kv needs the right to read
		return nil, err
	}
	dropValues(r.Put, r.DeleteRange, r.Range, r.Txn)
	return m.run(r, now)
}

// dropValues takes the requests of one operation, of which at most one is not nil.
func dropValues(put *etcdserverpb.PutRequest, del *etcdserverpb.DeleteRangeRequest, get *etcdserverpb.RangeRequest, txn *etcdserverpb.TxnRequest) {
	switch {
	case put != nil:
		put.PrevKv = false
	case del != nil:
		del.PrevKv = false
	case get != nil:
		get.KeysOnly, get.SortTarget = true, etcdserverpb.RangeRequest_KEY
	case txn != nil:
		for _, branch := range [][]*etcdserverpb.RequestOp{txn.Success, txn.Failure} {
			for _, op := range branch {
				dropValues(op.GetRequestPut(), op.GetRequestDeleteRange(), op.GetRequestRange(), op.GetRequestTxn())
			}
		}
	}
}
