package gateway

import (
	"bytes"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// pieces notes its largest write.
type pieces struct {
	all     []byte
	largest int
}

func (p *pieces) Write(b []byte) (int, error) {
	p.all, p.largest = append(p.all, b...), max(p.largest, len(b))
	return len(b), nil
}

func TestLargeJSONIsTheSameInPieces(t *testing.T) {
	kv := &mvccpb.KeyValue{Key: []byte("k"), Value: bytes.Repeat([]byte{0xff, 0xfe}, 100_000), Lease: -3}
	found := &etcdserverpb.RangeResponse{Header: &etcdserverpb.ResponseHeader{}, Kvs: []*mvccpb.KeyValue{kv, {Version: 1}, kv}, More: true, Count: 7}
	for _, m := range []proto.Message{
		&etcdserverpb.TxnResponse{Succeeded: true, Responses: []*etcdserverpb.ResponseOp{{Response: &etcdserverpb.ResponseOp_ResponseRange{ResponseRange: found}}}},
		&etcdserverpb.WatchResponse{CancelReason: `"`, Events: []*mvccpb.Event{{Type: mvccpb.Event_DELETE, PrevKv: kv}}},
		&etcdserverpb.LeaseTimeToLiveResponse{ID: 1, Keys: [][]byte{kv.Value, nil}},
	} {
		want, err := encode(m)
		if err != nil {
			t.Fatal(err)
		}
		var got pieces
		if err := writeJSON(&got, "", m, ""); err != nil || !bytes.Equal(got.all, want) || got.largest > maxWhole {
			t.Errorf("%T: %.100s in pieces of up to %d bytes: %v", m, got.all, got.largest, err)
		}
	}
}
