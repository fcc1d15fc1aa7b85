package policy

import (
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Trusted reports whether the client has a trusted role.
func (r *Rights) Trusted() bool { return r != nil && r.leases != 0 }

// Essential reports whether a request may use the space that a full store holds in reserve: it is
// from an admin or a trusted client, and grants a lease, or puts only keys that anonymous clients
// may not write. In a cluster those are the cluster's own.
func (r *Rights) Essential(request *etcdserverpb.InternalRaftRequest) bool {
	switch {
	case r == nil:
		return false
	case !r.admin && !r.Trusted():
		return false
	case request.Put != nil:
		return r.protected.overlap(single(string(request.Put.Key)))
	case request.Txn != nil:
		return r.putsProtected(request.Txn)
	}
	return request.LeaseGrant != nil
}

func (r *Rights) putsProtected(txn *etcdserverpb.TxnRequest) bool {
	for _, op := range slices.Concat(txn.Success, txn.Failure) {
		if put := op.GetRequestPut(); put != nil && !r.protected.overlap(single(string(put.Key))) {
			return false
		}
		if nested := op.GetRequestTxn(); nested != nil && !r.putsProtected(nested) {
			return false
		}
	}
	return true
}

// protected returns the keys that anonymous clients may not write.
func (p *Policy) protected() spans {
	return p.denied("", func(rule Rule, _ string) bool { return slices.Contains(rule.Write, p.Anonymous) })
}
