package apply

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/backend"
)

func emptyMachine(t *testing.T) *Machine {
	file, err := backend.Open(filepath.Join(t.TempDir(), "db"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	m, err := Load(file)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// A compare of an empty range holds, and sends a transaction the general way.
func TestGuardedPutsEqualTheGeneralWay(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	quick, general := emptyMachine(t), emptyMachine(t)
	quick.Store.Hold()
	taken := 0
	for i := range 3000 {
		key := func() []byte { return fmt.Append(nil, random.IntN(6)) }
		r := &etcdserverpb.TxnRequest{Compare: []*etcdserverpb.Compare{{
			Key: key(), Target: etcdserverpb.Compare_CompareTarget(random.IntN(5)), Result: etcdserverpb.Compare_CompareResult(random.IntN(4)),
		}}}
		for range random.IntN(3) {
			put := &etcdserverpb.PutRequest{Key: key(), Value: key(), PrevKv: true, IgnoreValue: random.IntN(5) == 0, Lease: random.Int64N(9) / 8}
			r.Success = append(r.Success, &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}})
		}
		r.Failure = []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestDeleteRange{RequestDeleteRange: &etcdserverpb.DeleteRangeRequest{Key: key()}}}}
		taken += len(quick.guardedPuts(r))
		got, gotErr := quick.Apply(&etcdserverpb.InternalRaftRequest{Txn: r}, time.Time{})
		r.Compare = append(r.Compare, &etcdserverpb.Compare{Key: []byte("x"), RangeEnd: []byte("y")})
		want, wantErr := general.Apply(&etcdserverpb.InternalRaftRequest{Txn: r}, time.Time{})
		if gotErr != wantErr || wantErr == nil && !proto.Equal(got, want) {
			t.Fatalf("request %d, %v: got %v, %v; want %v, %v", i, r, got, gotErr, want, wantErr)
		}
	}
	if taken < 500 {
		t.Errorf("only %d puts took the quick way", taken)
	}
}
