package apply

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

func (d *durable) do(r *pb.InternalRaftRequest) proto.Message {
	d.t.Helper()
	response, err := d.Apply(r, time.Time{})
	require.NoError(d.t, err)
	return response
}

func opPut(r *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
}

func opRange(r *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
}

func txnOf(ops ...*pb.RequestOp) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: ops}}
}

func putMany(prefix string, n int) (ops []*pb.RequestOp) {
	for i := range n {
		ops = append(ops, opPut(&pb.PutRequest{Key: fmt.Append(nil, prefix, i)}))
	}
	return ops
}

func v2Set(path string) *pb.InternalRaftRequest {
	return v2store.Wrap(&v2store.Request{Op: v2store.OpSet, Path: path})
}

func TestCheckLimits(t *testing.T) {
	d := newDurable(t)
	d.do(txnOf(opPut(&pb.PutRequest{Key: []byte("k"), Value: make([]byte, 1<<20-1)})))
	x := func(n int) string { return strings.Repeat("x", n) }
	type request = pb.InternalRaftRequest
	for name, c := range map[string]struct {
		limit int
		make  func(int) *request
	}{
		"v2 depth":  {256, func(n int) *request { return v2Set(strings.Repeat("/a", n)) }},
		"v2 length": {16384, func(n int) *request { return v2Set("/" + x(n-1)) }},
		"user":      {32768, func(n int) *request { return &request{AuthUserAdd: &pb.AuthUserAddRequest{Name: x(n)}} }},
		"role":      {32768, func(n int) *request { return &request{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: x(n)}} }},
		"hash": {1024, func(n int) *request {
			return &request{AuthUserAdd: &pb.AuthUserAddRequest{Name: "u", HashedPassword: x(n)}}
		}},
		"quotas": {1024, func(n int) *request { return txnOf(putMany("kvquota:", n)...) }},
		"ignore_value": {64, func(n int) *request {
			return &request{Txn: &pb.TxnRequest{Failure: slices.Repeat([]*pb.RequestOp{opPut(&pb.PutRequest{Key: []byte("k"), IgnoreValue: true})}, n)}}
		}},
		"nesting": {128, func(n int) *request {
			r := txnOf()
			for range n - 1 {
				r = txnOf(&pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: r.Txn}})
			}
			return r
		}},
	} {
		if err := d.Check(c.make(c.limit + 1)); err == nil || !strings.Contains(err.Error(), "the limit is") {
			t.Errorf("%s over the limit: %v", name, err)
		}
		if err := d.Check(c.make(c.limit)); err != nil {
			t.Errorf("%s at the limit: %v", name, err)
		}
		d.do(c.make(c.limit))
		d.restart()
	}
	for id := range uint64(maxAlarms + 1) {
		r := &request{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE, MemberID: id}}
		if err := d.Check(r); (err == nil) != (id < maxAlarms) {
			t.Fatalf("alarm %d: %v", id, err)
		}
		d.do(r)
	}
}

// An older version committed these without a check.
func TestUnstorableEntriesChangeNothing(t *testing.T) {
	d, long := newDurable(t), strings.Repeat("/a", 60000)
	before := d.state()
	if answer := d.do(v2Set(long)).(*v2store.Answer); answer.Err == nil {
		t.Error("the deep path was accepted")
	}
	for _, r := range []*pb.InternalRaftRequest{{AuthUserAdd: &pb.AuthUserAddRequest{Name: long}}, {AuthRoleAdd: &pb.AuthRoleAddRequest{Name: long}}} {
		if _, err := d.Apply(r, time.Time{}); err == nil {
			t.Errorf("%.30v was accepted", r)
		}
	}
	if d.restart(); d.state() != before {
		t.Errorf("the state changed: %s", d.state())
	}
	// This one is over today's limit, but the older version acknowledged it.
	require.NoError(t, d.do(v2Set(long[:2000])).(*v2store.Answer).Err)
}

func TestReadBudgetDoesNotChangeWrites(t *testing.T) {
	d := newDurable(t)
	d.do(txnOf(putMany("k", 1000)...))
	d.do(&pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: 2}})
	ops := append(slices.Repeat([]*pb.RequestOp{opRange(&pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")})}, 3600), putMany("new", 1)...)
	if _, err := ReadCost(d.Store.View(), txnOf(ops...).Txn); err == nil {
		t.Error("ReadCost admits 3.6 million keys")
	}
	compacted := opRange(&pb.RangeRequest{Key: []byte("k"), Revision: 1})
	if _, err := d.Apply(txnOf(append(ops, compacted)...), time.Time{}); !errors.Is(err, rpctypes.ErrGRPCCompacted) {
		t.Errorf("a compacted read behind the budget: %v", err)
	}
	if dropped := Dropped(d.do(txnOf(ops...)).(*pb.TxnResponse)); !dropped || d.Store.View().Rev != 3 {
		t.Errorf("dropped: %v, revision %d", dropped, d.Store.View().Rev)
	}
}

func TestDeadlineLeaseChangesKeys(t *testing.T) {
	d := newDurable(t)
	d.do(v2store.Wrap(&v2store.Request{Op: v2store.OpSet, Path: "/a", Deadline: 5}))
	d.do(txnOf(opPut(&pb.PutRequest{Key: []byte("/a")}), opPut(&pb.PutRequest{Key: []byte("/b"), Lease: -5})))
	for range 2 {
		if keys := d.Leases.Keys(-5); !slices.Equal(keys, []string{"/b"}) {
			t.Errorf("the lease has the keys %q", keys)
		}
		d.batch.Delete(backend.Leases, leaseKey(-5)) // as an older version did
		d.restart()
	}
}

func TestCheckCounts(t *testing.T) {
	d := newDurable(t)
	for id := range int64(3) {
		d.do(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: id + 1, TTL: 9}})
		d.do(txnOf(opPut(&pb.PutRequest{Key: fmt.Append(nil, "/d/", id), Lease: 1})))
	}
	d.do(txnOf(putMany("/d/x", 1)...))
	all := &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	deleteAll := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: all}}
	for _, r := range []*pb.InternalRaftRequest{
		{DeleteRange: all}, txnOf(deleteAll, deleteAll), v2store.Wrap(&v2store.Request{Op: v2store.OpDelete, Path: "/d", Recursive: true}),
		{LeaseGrant: &pb.LeaseGrantRequest{ID: 9}}, {Put: &pb.PutRequest{Key: []byte("new"), Lease: 1}},
	} {
		if over, at := d.CheckCounts(r, 3), d.CheckCounts(r, 4); over == nil || at != nil {
			t.Errorf("%v: %v over the limit, %v at it", r, over, at)
		}
	}
	require.NoError(t, d.CheckCounts(txnOf(opPut(&pb.PutRequest{Key: []byte("/d/0"), Lease: 1})), 3))
	if d.CheckCounts(txnOf(deleteAll, opPut(&pb.PutRequest{Lease: -1})), 9) == nil {
		t.Error("a transaction that the first release applies differently is admitted")
	}
}

func TestLimitsOfALargeStore(t *testing.T) {
	d := newDurable(t)
	d.do(txnOf(putMany("k", 80_000)...))
	for n, admitted := range map[int]bool{5: true, 6: false} {
		r := txnOf(slices.Repeat([]*pb.RequestOp{opRange(&pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")})}, n)...)
		if _, err := ReadCost(d.Store.View(), r.Txn); (err == nil) != admitted {
			t.Errorf("%d times all keys: %v", n, err)
		}
	}
	for i := range 1100 {
		r := &pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: fmt.Sprintf("%32000d", i)}}
		if d.Check(r) != nil && i > 1000 {
			return
		}
		d.do(r)
	}
	t.Error("roles are admitted without end")
}
