package apply

import (
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// Adds reports whether a request is of a kind that NOSPACE refuses.
func Adds(r *etcdserverpb.InternalRaftRequest) bool {
	if r.Put != nil || r.LeaseGrant != nil || puts(r.Txn) {
		return true
	}
	v2, err := v2store.Unwrap(r)
	if err != nil || v2 == nil {
		return false
	}
	return v2.Op != v2store.OpDelete && v2.Op != v2store.OpCompareDelete
}
