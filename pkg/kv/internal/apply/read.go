package apply

import (
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// ReadOnly says whether a transaction changes nothing, whatever its compares say. Such a one
// need not go through the log: ReadTxn answers it.
func ReadOnly(r *etcdserverpb.TxnRequest) bool {
	return every(r, func(op *etcdserverpb.RequestOp) bool {
		if nested := op.GetRequestTxn(); nested != nil {
			return ReadOnly(nested)
		}
		return op.GetRequestRange() != nil
	})
}

// Serializable says whether all reads of a transaction may see an old state. One without
// reads may not: its compares are all that it asks for.
func Serializable(r *etcdserverpb.TxnRequest) bool {
	return len(r.Success)+len(r.Failure) > 0 && every(r, func(op *etcdserverpb.RequestOp) bool {
		if nested := op.GetRequestTxn(); nested != nil {
			return Serializable(nested)
		}
		return op.GetRequestRange().GetSerializable()
	})
}

func every(r *etcdserverpb.TxnRequest, is func(*etcdserverpb.RequestOp) bool) bool {
	isNot := func(op *etcdserverpb.RequestOp) bool { return !is(op) }
	return !slices.ContainsFunc(r.Success, isNot) && !slices.ContainsFunc(r.Failure, isNot)
}

// ReadTxn answers a ReadOnly transaction from a view of the store.
func ReadTxn(view *mvcc.View, r *etcdserverpb.TxnRequest) (*etcdserverpb.TxnResponse, error) {
	resp, operations := choose(view, r)
	for _, op := range operations {
		result := &etcdserverpb.ResponseOp{}
		if nested := op.GetRequestTxn(); nested != nil {
			answer, err := ReadTxn(view, nested)
			if err != nil {
				return nil, err
			}
			answer.Header.Revision = 0
			result.Response = &etcdserverpb.ResponseOp_ResponseTxn{ResponseTxn: answer}
		} else {
			answer, err := Range(view, op.GetRequestRange())
			if err != nil {
				return nil, err
			}
			result.Response = &etcdserverpb.ResponseOp_ResponseRange{ResponseRange: answer}
		}
		resp.Responses = append(resp.Responses, result)
	}
	resp.Header.Revision = view.Rev
	return resp, nil
}
