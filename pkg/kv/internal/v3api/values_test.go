package v3api

import (
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

func TestManySingleKeysCountAsCopies(t *testing.T) {
	store, key := mvcc.New(), []byte("k")
	txn := store.Begin()
	txn.Put(key, make([]byte, 1000), 0)
	txn.Commit()
	put := func(r *etcdserverpb.PutRequest) *etcdserverpb.RequestOp {
		return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: r}}
	}
	get := func(r *etcdserverpb.RangeRequest) *etcdserverpb.RequestOp {
		return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestRange{RequestRange: r}}
	}
	for op, refused := range map[*etcdserverpb.RequestOp]bool{
		get(&etcdserverpb.RangeRequest{Key: key}):                 true,
		get(&etcdserverpb.RangeRequest{Key: key, KeysOnly: true}): false,
		put(&etcdserverpb.PutRequest{Key: key, PrevKv: true}):     true,
		put(&etcdserverpb.PutRequest{Key: key}):                   false,
	} {
		budget := copyBudget{view: store.View(), limit: 10_000}
		err := budget.txn(&etcdserverpb.TxnRequest{Success: slices.Repeat([]*etcdserverpb.RequestOp{op}, 20)})
		if (err != nil) != refused {
			t.Errorf("20 times %v: %v", op, err)
		}
	}
}
