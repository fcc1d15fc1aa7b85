package printer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

var (
	header = &pb.ResponseHeader{ClusterId: 0xc1, MemberId: 0xa, Revision: 7, RaftTerm: 2}
	old    = &mvccpb.KeyValue{Key: []byte("a"), Value: []byte("1"), CreateRevision: 2, ModRevision: 2, Version: 1, Lease: 31}
	pair   = &mvccpb.KeyValue{Key: []byte("a"), Value: []byte("two\n\"lines\""), CreateRevision: 2, ModRevision: 7, Version: 2}
	node   = &pb.Member{ID: 0xa, Name: "m1", PeerURLs: []string{"http://a:2380"}, ClientURLs: []string{"http://a:2379", "http://b:2379"}}
)

// responses are what the scripts in testdata print. Their output was compared with that
// of etcdctl; applets/node/kvctl compares whole command lines.
func responses(p *Printer) map[string]func() error {
	get := &pb.RangeResponse{Header: header, Kvs: []*mvccpb.KeyValue{old, pair}, Count: 3, More: true}
	del := &pb.DeleteRangeResponse{Header: header, Deleted: 1, PrevKvs: []*mvccpb.KeyValue{old}}
	txn := &pb.TxnResponse{Header: header, Succeeded: true, Responses: []*pb.ResponseOp{
		{Response: &pb.ResponseOp_ResponseRange{ResponseRange: get}},
		{Response: &pb.ResponseOp_ResponsePut{ResponsePut: &pb.PutResponse{}}},
		{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: &pb.TxnResponse{Responses: []*pb.ResponseOp{
			{Response: &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: del}},
		}}}},
	}}
	role := &pb.AuthRoleGetResponse{Header: header, Perm: []*authpb.Permission{
		{PermType: authpb.READ, Key: []byte("one")},
		{PermType: authpb.READWRITE, Key: []byte("web/"), RangeEnd: []byte("web0")},
		{PermType: authpb.WRITE, Key: []byte("x"), RangeEnd: []byte{0}},
	}}
	lease := &clientv3.LeaseTimeToLiveResponse{ResponseHeader: header, ID: 31, TTL: 5, GrantedTTL: 60, Keys: [][]byte{[]byte("a")}}
	status := &clientv3.StatusResponse{Header: header, Version: "3.7.4", DbSize: 20480, DbSizeInUse: 16384, Leader: 0xa, RaftTerm: 2, RaftIndex: 9, RaftAppliedIndex: 9, Errors: []string{"NOSPACE"}}
	return map[string]func() error{
		"put":    func() error { return p.Put(&clientv3.PutResponse{Header: header, PrevKv: old}) },
		"get":    func() error { return p.Get((*clientv3.GetResponse)(get)) },
		"delete": func() error { return p.Delete((*clientv3.DeleteResponse)(del)) },
		"txn":    func() error { return p.Txn((*clientv3.TxnResponse)(txn)) },
		"watch": func() error {
			return p.Watch(&clientv3.WatchResponse{Header: header, Events: []*clientv3.Event{{Kv: pair, PrevKv: old}, {Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte("a"), ModRevision: 8}}}})
		},
		"lease": func() error { return p.Say(lease, "lease %x\n", lease.ID) },
		"role":  func() error { return p.Role("web", role) },
		"root":  func() error { return p.Role("root", &pb.AuthRoleGetResponse{Header: header}) },
		"members": func() error {
			return p.Members(&pb.MemberListResponse{Header: header, Members: []*pb.Member{node, {ID: 0xb, IsLearner: true}}})
		},
		"added": func() error {
			return p.Say(&pb.MemberAddResponse{Header: header, Member: node, Members: []*pb.Member{node}}, "added\n")
		},
		"status": func() error {
			return p.Status([]Status{{"a:2379", status}, {"b:2379", &clientv3.StatusResponse{Header: header}}})
		},
		"hash": func() error {
			return p.Hashes([]Hash{{"a:2379", &clientv3.HashKVResponse{Header: header, Hash: 5, HashRevision: 7}}})
		},
		"health": func() error {
			return p.Health([]Health{{"a:2379", true, "1ms", ""}, {"b:2379", false, "5s", "no leader"}}, p.Out)
		},
	}
}

func TestPrinter(t *testing.T) {
	datadriven.RunTest(t, "testdata/printer", func(t *testing.T, d *datadriven.TestData) string {
		var out strings.Builder
		p, err := New(&out, d.CmdArgs[0].Key, d.HasArg("hex"))
		if err != nil {
			return err.Error()
		}
		p.ValueOnly = d.HasArg("value-only")
		print := responses(p)[d.Cmd]
		if print == nil {
			d.Fatalf(t, "there is no response called %s", d.Cmd)
		}
		if err := print(); err != nil {
			return err.Error()
		}
		return out.String()
	})
}

// TestRange holds that an answer in parts prints as a whole one does.
func TestRange(t *testing.T) {
	for _, format := range []string{"simple", "json", "fields", "protobuf"} {
		for keys := range 4 {
			whole := &pb.RangeResponse{Header: header, Count: int64(keys)}
			parts := []*pb.RangeResponse{{Header: header, Count: int64(keys)}}
			for i := range keys {
				kv := &mvccpb.KeyValue{Key: fmt.Append(nil, i), Value: []byte("x")}
				whole.Kvs = append(whole.Kvs, kv)
				if i == 1 {
					parts = append(parts, &pb.RangeResponse{})
				}
				parts[len(parts)-1].Kvs = append(parts[len(parts)-1].Kvs, kv)
			}
			var want, got strings.Builder
			p, err := New(&want, format, false)
			if err != nil {
				t.Fatal(err)
			}
			if err := p.Get((*clientv3.GetResponse)(whole)); err != nil {
				t.Fatal(err)
			}
			p.Out = &got
			err = p.Range(func(yield func(*pb.RangeResponse, error) bool) {
				for _, part := range parts {
					if !yield(part, nil) {
						return
					}
				}
			})
			if err != nil || got.String() != want.String() {
				t.Errorf("%s, %d keys: %v\n%s\nwant:\n%s", format, keys, err, &got, &want)
			}
		}
	}
}

func TestBytes(t *testing.T) {
	for n, want := range map[int64]string{0: "0 B", 9: "9 B", 999: "999 B", 1000: "1.0 kB", 20480: "20 kB", 9949: "9.9 kB", 2147483648: "2.1 GB"} {
		if got := Bytes(n); got != want {
			t.Errorf("%d bytes: %s, want %s", n, got, want)
		}
	}
}
