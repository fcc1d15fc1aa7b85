package server

import (
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

func FuzzDecodeRequest(f *testing.F) {
	key := []byte("key")
	put := &etcdserverpb.PutRequest{Key: key, Value: []byte("value"), Lease: -7}
	guarded := &etcdserverpb.TxnRequest{
		Compare: []*etcdserverpb.Compare{{Key: key, Target: etcdserverpb.Compare_MOD, TargetUnion: &etcdserverpb.Compare_ModRevision{}}},
		Success: []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}}},
		Failure: []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestRange{RequestRange: &etcdserverpb.RangeRequest{Key: key}}}},
	}
	for _, r := range []*etcdserverpb.InternalRaftRequest{{Put: put}, {Txn: guarded, Header: &etcdserverpb.RequestHeader{ID: 1, Username: "u"}}} {
		data, err := proto.Marshal(r)
		check(f, err)
		if !decodeWrite(data, &etcdserverpb.InternalRaftRequest{}) {
			f.Errorf("%v is left to the library", r)
		}
		f.Add(data)
		f.Add(append(data, data...))
		for i := range data {
			for _, flip := range []byte{1, 2, 8, 16} {
				changed := append([]byte(nil), data...)
				changed[i] ^= flip
				f.Add(changed)
			}
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		want := &etcdserverpb.InternalRaftRequest{}
		wantErr := proto.Unmarshal(data, want)
		got, err := decodeRequest(data)
		if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(got, want) {
			t.Errorf("got %v, %v; want %v, %v", got, err, want, wantErr)
		}
	})
}
