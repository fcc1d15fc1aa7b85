package peer

import (
	"context"
	"io"
	"net"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

type end struct {
	*Network
	url     string
	got     chan *raftpb.Message
	refused chan error
}

func newEnd(t *testing.T, cluster, id uint64) *end {
	log := logrus.New()
	log.SetOutput(io.Discard)
	e := &end{got: make(chan *raftpb.Message, 10), refused: make(chan error, 100)}
	e.Network = New(Config{
		Cluster: cluster, ID: id, Timeout: time.Second, Log: logrus.NewEntry(log),
		Receive: func(_ context.Context, m *raftpb.Message) error { keep(e.got, m); return nil },
		Admit: func(c Caller) error {
			if c.New {
				return status.Error(codes.DataLoss, "go away")
			}
			return nil
		},
		Lost:    func(context.Context, uint64, []*raftpb.Message) {},
		Refused: func(_ context.Context, err error) { keep(e.refused, err) },
	})
	double := Answer(func(_ context.Context, n int) (int, error) {
		if n == 0 {
			return 0, status.Error(codes.NotFound, "nothing to double")
		}
		return 2 * n, nil
	})
	server := httptest.NewUnstartedServer(e.Handler([]Route{{Path: "/double", Handler: double}}))
	if id == 1 { // one that is reached through a unix socket
		path := filepath.Join(t.TempDir(), "socket")
		listener, err := net.Listen("unix", path)
		if err != nil {
			t.Fatal(err)
		}
		server.Listener.Close()
		server.Listener, e.url = listener, "unix://"+path
	}
	server.Start()
	if e.url == "" {
		e.url = server.URL
	}
	t.Cleanup(func() { e.Close(); server.Close() })
	return e
}

// keep puts x into a channel that may be full.
func keep[T any](c chan T, x T) {
	select {
	case c <- x:
	default:
	}
}

func message(from, to uint64) *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: proto.Uint64(from), To: proto.Uint64(to)}
}

// TestTalk has one member call another, which answers on a stream of its own, since it has
// learnt the address from the call.
func TestTalk(t *testing.T) {
	a, b := newEnd(t, 7, 1), newEnd(t, 7, 2)
	a.Introduce(false, []string{a.url})
	a.SetMembers(map[uint64][]string{2: {"http://127.0.0.1:1", b.url}})
	for len(b.got) == 0 { // until the stream stands, messages may be lost
		a.Send(message(1, 2))
		time.Sleep(time.Millisecond)
	}
	for len(a.got) == 0 {
		b.Send(message(2, 1))
		time.Sleep(time.Millisecond)
	}
	if t1 := a.Traffic(2); t1.Sent == 0 || t1.Mean < t1.Least || t1.Mean > t1.Most {
		t.Errorf("%+v", t1)
	}

	if m := <-a.got; m.GetFrom() != 2 {
		t.Errorf("got %v", m)
	}
	var answer int
	if err := a.Call(t.Context(), 2, "/double", 4, &answer); err != nil || answer != 8 {
		t.Errorf("%d, %v", answer, err)
	}
	if err := a.Call(t.Context(), 2, "/double", 0, &answer); status.Code(err) != codes.NotFound || status.Convert(err).Message() != "nothing to double" {
		t.Errorf("the other's error came as %v", err)
	}
}

func TestRefuse(t *testing.T) {
	b := newEnd(t, 7, 2)
	stranger := newEnd(t, 8, 1)
	stranger.SetMembers(map[uint64][]string{2: {b.url}})
	if err := <-stranger.refused; !strings.Contains(err.Error(), "cluster ID mismatch: this is cluster 7, the sender is in \"8\"") {
		t.Error(err)
	}
	forgetful := newEnd(t, 7, 3)
	forgetful.Introduce(true, nil)
	forgetful.SetMembers(map[uint64][]string{2: {b.url}})
	if err := <-forgetful.refused; status.Code(err) != codes.DataLoss {
		t.Error(err)
	}
}
