package peer

import (
	"bufio"
	"bytes"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

func FuzzReadMessage(f *testing.F) {
	m := &raftpb.Message{Type: raftpb.MsgApp.Enum(), To: proto.Uint64(1), Entries: []*raftpb.Entry{{Index: proto.Uint64(7), Data: []byte("x")}}}
	var whole bytes.Buffer
	if err := WriteMessage(&whole, m); err != nil {
		f.Fatal(err)
	}
	f.Add(whole.Bytes())
	f.Add(whole.Bytes()[:whole.Len()-1])
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 3}) // a length of 1 GiB, and nothing behind it
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := ReadMessage(bufio.NewReader(bytes.NewReader(data)))
		if err != nil {
			return
		}
		var again bytes.Buffer
		if err := WriteMessage(&again, m); err != nil {
			t.Fatal(err)
		}
		if same, err := ReadMessage(bufio.NewReader(&again)); err != nil || !proto.Equal(m, same) {
			t.Errorf("%v became %v, %v", m, same, err)
		}
	})
}

func FuzzDecodeMessage(f *testing.F) {
	data, err := proto.Marshal(&raftpb.Message{Type: raftpb.MsgApp.Enum(), Commit: proto.Uint64(300), Entries: []*raftpb.Entry{
		{Term: proto.Uint64(2), Index: proto.Uint64(700), Data: []byte("data")}, {Type: raftpb.EntryConfChangeV2.Enum(), Data: []byte{}}, {},
	}})
	if entries, _, ok := decodeEntries(data); err != nil || !ok || len(entries) != 3 {
		f.Fatalf("the usual message is left to the library: %v", err)
	}
	for i := range data {
		f.Add(data[:i+1])
		for bit := range 8 {
			changed := bytes.Clone(data)
			changed[i] ^= 1 << bit
			f.Add(changed)
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		want := &raftpb.Message{}
		wantErr := proto.Unmarshal(data, want)
		got, err := decodeMessage(data)
		if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(got, want) {
			t.Errorf("got %v, %v; want %v, %v", got, err, want, wantErr)
		}
	})
}
