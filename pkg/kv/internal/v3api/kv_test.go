package v3api

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestKV(t *testing.T) {
	s, client := start(t, Config{})
	for i := range 5 {
		put(t, client, fmt.Sprint("k", i), fmt.Sprint(5-i))
	}
	get := func(key string, options ...clientv3.OpOption) string {
		resp, err := client.Get(t.Context(), key, options...)
		if err != nil {
			return err.Error()
		}
		if resp.Header.MemberId != s.ID() || resp.Header.ClusterId != s.ClusterID() || resp.Header.Revision != s.View().Rev || resp.Header.RaftTerm == 0 {
			t.Errorf("the header is %v", resp.Header)
		}
		var out strings.Builder
		for _, kv := range resp.Kvs {
			fmt.Fprintf(&out, "%s=%s ", kv.Key, kv.Value)
		}
		fmt.Fprintf(&out, "more %v count %d", resp.More, resp.Count)
		return out.String()
	}
	prefix := clientv3.WithPrefix()
	for _, test := range []struct{ got, want string }{
		{get("k1"), "k1=4 more false count 1"},
		{get("none"), "more false count 0"},
		{get("k", prefix, clientv3.WithLimit(2)), "k0=5 k1=4 more true count 5"},
		{get("k", prefix, clientv3.WithCountOnly()), "more false count 5"},
		{get("k", prefix, clientv3.WithKeysOnly(), clientv3.WithLimit(1)), "k0= more true count 5"},
		{get("k", prefix, clientv3.WithSort(clientv3.SortByValue, clientv3.SortAscend), clientv3.WithLimit(2)), "k4=1 k3=2 more true count 5"},
		{get("k", prefix, clientv3.WithSort(clientv3.SortByValue, clientv3.SortNone), clientv3.WithLimit(2)), "k2=3 k1=4 more true count 5"},
		{get("k", prefix, clientv3.WithSort(clientv3.SortByKey, clientv3.SortDescend), clientv3.WithSerializable()), "k4=1 k3=2 k2=3 k1=4 k0=5 more false count 5"},
		{get("k", prefix, clientv3.WithMinModRev(5)), "k3=2 k4=1 more false count 5"},
		{get("k", prefix, clientv3.WithMaxCreateRev(2)), "k0=5 more false count 5"},
		{get("k3", clientv3.WithFromKey()), "k3=2 k4=1 more false count 2"},
		{get("k", prefix, clientv3.WithRev(3)), "k0=5 k1=4 more false count 2"},
		{get("k", clientv3.WithRev(99)), rpctypes.ErrFutureRev.Error()},
		{get(""), rpctypes.ErrEmptyKey.Error()},
	} {
		if test.got != test.want {
			t.Errorf("got %q, want %q", test.got, test.want)
		}
	}
	if resp := put(t, client, "k0", "new", clientv3.WithPrevKV()); string(resp.PrevKv.Value) != "5" || resp.Header.MemberId != s.ID() {
		t.Error(resp)
	}
	if resp, err := client.Delete(t.Context(), "k", prefix, clientv3.WithPrevKV()); err != nil || resp.Deleted != 5 || len(resp.PrevKvs) != 5 {
		t.Error(resp, err)
	}
	if resp, err := client.Compact(t.Context(), 8, clientv3.WithCompactPhysical()); err != nil || resp.Header.Revision != 8 {
		t.Error(resp, err)
	}
	if _, err := client.Get(t.Context(), "k", clientv3.WithRev(7)); !errors.Is(err, rpctypes.ErrCompacted) {
		t.Error(err)
	}
	if _, err := client.Put(t.Context(), "large", strings.Repeat("x", 3<<19)); !errors.Is(err, rpctypes.ErrRequestTooLarge) {
		t.Error(err)
	}
}

func TestTxn(t *testing.T) {
	_, client := start(t, Config{MaxTxnOps: 4})
	put(t, client, "a", "1")
	do := func(r *etcdserverpb.TxnRequest) (*etcdserverpb.TxnResponse, error) {
		return etcdserverpb.NewKVClient(client.ActiveConnection()).Txn(t.Context(), r)
	}
	resp, err := do(&etcdserverpb.TxnRequest{
		Compare: []*etcdserverpb.Compare{{Key: []byte("a"), Target: etcdserverpb.Compare_VALUE, TargetUnion: &etcdserverpb.Compare_Value{Value: []byte("1")}}},
		Success: []*etcdserverpb.RequestOp{getOp("a"), txnOp([]*etcdserverpb.RequestOp{getOp("a")}, nil)},
	})
	if err != nil || !resp.Succeeded || len(resp.Responses) != 2 || resp.Responses[1].GetResponseTxn().Responses[0].GetResponseRange().Count != 1 {
		t.Error(resp, err)
	}
	ops := func(ops ...*etcdserverpb.RequestOp) []*etcdserverpb.RequestOp { return ops }
	for name, test := range map[string]struct {
		ops  []*etcdserverpb.RequestOp
		want error
	}{
		"two puts":            {ops(putOp("a"), putOp("a")), rpctypes.ErrGRPCDuplicateKey},
		"put and delete":      {ops(putOp("b"), deleteOp("a", "c")), rpctypes.ErrGRPCDuplicateKey},
		"put beside a delete": {ops(putOp("c"), deleteOp("a", "c")), nil},
		"put within":          {ops(putOp("a"), txnOp(ops(putOp("a")), nil)), rpctypes.ErrGRPCDuplicateKey},
		"put on both sides":   {ops(txnOp(ops(putOp("a")), ops(putOp("a")))), nil},
		"put in two within":   {ops(txnOp(ops(putOp("a")), nil), txnOp(nil, ops(putOp("a")))), rpctypes.ErrGRPCDuplicateKey},
		"delete within":       {ops(putOp("b"), txnOp(nil, ops(deleteOp("a", "c")))), rpctypes.ErrGRPCDuplicateKey},
		"two deletes":         {ops(deleteOp("a", "c"), deleteOp("b", "d")), nil},
		"no key":              {ops(putOp("")), rpctypes.ErrGRPCEmptyKey},
		"nothing":             {ops(&etcdserverpb.RequestOp{}), rpctypes.ErrGRPCKeyNotFound},
		"five":                {ops(getOp("a"), getOp("a"), getOp("a"), getOp("a"), getOp("a")), rpctypes.ErrGRPCTooManyOps},
		"five with one":       {ops(getOp("a"), txnOp(ops(getOp("a"), getOp("a"), getOp("a")), nil)), rpctypes.ErrGRPCTooManyOps},
	} {
		if _, err := do(&etcdserverpb.TxnRequest{Success: test.ops}); fmt.Sprint(err) != fmt.Sprint(test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

func getOp(key string) *etcdserverpb.RequestOp {
	return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestRange{RequestRange: &etcdserverpb.RangeRequest{Key: []byte(key)}}}
}

func putOp(key string) *etcdserverpb.RequestOp {
	return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: &etcdserverpb.PutRequest{Key: []byte(key)}}}
}

func deleteOp(from, to string) *etcdserverpb.RequestOp {
	return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestDeleteRange{
		RequestDeleteRange: &etcdserverpb.DeleteRangeRequest{Key: []byte(from), RangeEnd: []byte(to)},
	}}
}

func txnOp(then, otherwise []*etcdserverpb.RequestOp) *etcdserverpb.RequestOp {
	return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestTxn{RequestTxn: &etcdserverpb.TxnRequest{Success: then, Failure: otherwise}}}
}

// TestRangeStream wants what the parts make together to be what Range says.
func TestRangeStream(t *testing.T) {
	_, client := start(t, Config{})
	value := string(bytes.Repeat([]byte("x"), 10000))
	for i := range 200 {
		put(t, client, fmt.Sprintf("k%03d", i), value)
	}
	put(t, client, "k000", value)
	for name, options := range map[string][]clientv3.OpOption{
		"all":       {clientv3.WithPrefix()},
		"sorted":    {clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByVersion, clientv3.SortNone)},
		"first":     {clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortNone), clientv3.WithLimit(10)},
		"limit":     {clientv3.WithPrefix(), clientv3.WithLimit(150)},
		"keys":      {clientv3.WithPrefix(), clientv3.WithKeysOnly()},
		"count":     {clientv3.WithPrefix(), clientv3.WithCountOnly()},
		"old":       {clientv3.WithPrefix(), clientv3.WithRev(100), clientv3.WithLimit(10)},
		"none":      {},
		"exact end": {clientv3.WithPrefix(), clientv3.WithLimit(200)},
	} {
		want, err := client.Get(t.Context(), "k", options...)
		if err != nil {
			t.Fatal(err)
		}
		stream, err := client.GetStream(t.Context(), "k", options...)
		if err != nil {
			t.Fatal(err)
		}
		got, err := clientv3.GetStreamToGetResponse(stream)
		if err != nil {
			t.Fatal(err)
		}
		if got.Header.String() != want.Header.String() || got.Count != want.Count || got.More != want.More || len(got.Kvs) != len(want.Kvs) {
			t.Errorf("%s: got %d keys, count %d, more %v, want %d, %d, %v", name, len(got.Kvs), got.Count, got.More, len(want.Kvs), want.Count, want.More)
			continue
		}
		for i, kv := range got.Kvs {
			if kv.String() != want.Kvs[i].String() {
				t.Errorf("%s: key %d is different", name, i)
			}
		}
	}
}
