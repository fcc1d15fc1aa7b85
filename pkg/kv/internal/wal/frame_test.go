package wal

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

func FuzzFrame(f *testing.F) {
	f.Add(appendFrame(nil, 7, 1, frame{state: &raftpb.HardState{Term: proto.Uint64(1), Vote: proto.Uint64(2), Commit: proto.Uint64(3)}, entries: []*raftpb.Entry{{Index: proto.Uint64(1), Data: []byte("data")}, {Index: proto.Uint64(2)}}})[headerSize:])
	f.Add([]byte{0, 0})
	f.Fuzz(func(t *testing.T, payload []byte) {
		decoded, err := readPayload(payload)
		if err != nil {
			return
		}
		again, _, err := readFrame(appendFrame(nil, 1, 1, decoded), 1, 1)
		if err != nil || len(again.entries) != len(decoded.entries) {
			t.Errorf("%v comes back as %v, %v", decoded, again, err)
		}
	})
}
