package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding/gzip"
	test "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

func TestDataBehindTheMessage(t *testing.T) {
	s, conn := serve(t, Config{})
	w := dial(t, conn.Target())
	w.open(1, unaryPath)
	for range 500 {
		require.NoError(t, w.WriteData(1, false, make([]byte, maxFrame)))
	}
	if got := w.outcome(1); got != "13" && got != "FLOW_CONTROL_ERROR" {
		t.Errorf("the call ended with %s", got)
	}
	awaitIdle(t, s)
}

func TestUnfinishedCallsEnd(t *testing.T) {
	s, conn := serve(t, Config{MaxStreams: 1})
	w, id := dial(t, conn.Target()), uint32(1)
	for _, data := range [][]byte{nil, {0}, appendPrefix(nil, 0), appendPrefix(nil, 1<<20)} {
		for _, timeout := range []string{"1H", "5m", "0n"} {
			w.open(id, unaryPath, "grpc-timeout", timeout)
			if data != nil {
				require.NoError(t, w.WriteData(id, false, data))
			}
			if timeout == "1H" {
				require.NoError(t, w.WriteRSTStream(id, http2.ErrCodeCancel))
			} else if got := w.outcome(id); got != "4" {
				t.Errorf("data %x, timeout %s: ended with %s", data, timeout, got)
			}
			w.sync()
			awaitIdle(t, s)
			id += 2
		}
	}
}

func TestManyUnfinishedCalls(t *testing.T) {
	s, conn := serve(t, Config{})
	w := dial(t, conn.Target())
	data := append(appendPrefix(nil, 4<<20), make([]byte, maxFrame-prefix)...)
	const last = 3001
	w.open(1, duplexPath)
	for id := uint32(3); id <= last; id += 2 {
		w.open(id, unaryPath)
		for range streamWindow / maxFrame {
			require.NoError(t, w.WriteData(id, false, data))
		}
	}
	if got := w.outcome(last); got != "REFUSED_STREAM" {
		t.Errorf("the last call ended with %s", got)
	}
	request := framed(t, &test.StreamingOutputCallRequest{Payload: &test.Payload{Body: make([]byte, 65000)}}, false)
	for part := range slices.Chunk(request, maxFrame) {
		require.NoError(t, w.WriteData(1, len(part) < maxFrame, part))
	}
	if got := w.outcome(1); got != "0" {
		t.Errorf("the stream that was open before ended with %s", got)
	}
	if u := s.usage(); u.arrived > maxHeld {
		t.Errorf("the server holds %+v", u)
	}
}

func TestLargeRequestsTakeTurns(t *testing.T) {
	s, conn := serve(t, Config{})
	r := &test.SimpleRequest{Payload: &test.Payload{Body: make([]byte, 1<<20)}}
	var calls sync.WaitGroup
	for range (maxHeld + maxReserved) >> 20 {
		calls.Go(func() {
			if _, err := test.NewTestServiceClient(conn).UnaryCall(t.Context(), r); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
	awaitIdle(t, s)
}

// A handler is stuck in a write, so the reader's own flush returns at once.
func TestUnreadControlReplies(t *testing.T) {
	s, _ := serve(t, Config{})
	ours, theirs := net.Pipe()
	go s.greet(theirs)
	_, err := io.WriteString(ours, http2.ClientPreface)
	require.NoError(t, err)
	w := &wire{Framer: http2.NewFramer(ours, ours), t: t}
	await[*http2.WindowUpdateFrame](w)
	w.open(1, unaryPath)
	require.NoError(t, w.WriteData(1, true, appendPrefix(nil, 0)))
	_, err = ours.Read(make([]byte, 1))
	require.NoError(t, err)

	flood := bytes.Repeat([]byte("\x00\x00\x08\x06\x00\x00\x00\x00\x0012345678"+"\x00\x00\x00\x04\x00\x00\x00\x00\x00"), maxQueued/8)
	written := make(chan error)
	go func() {
		_, err := ours.Write(flood)
		written <- err
	}()
	eventually(t, "the queue is full", func() bool { return s.usage().queued > maxQueued })
	require.NoError(t, ours.SetWriteDeadline(time.Now().Add(100*time.Millisecond)))
	if err := <-written; !errors.Is(err, os.ErrDeadlineExceeded) || s.usage().queued > maxQueued+maxFrame {
		t.Errorf("the server read on: %v, %+v", err, s.usage())
	}
	require.NoError(t, ours.Close())
	awaitIdle(t, s)
}

func TestLargeResponsesAreNotCopied(t *testing.T) {
	response := &test.SimpleResponse{Username: "u", Payload: &test.Payload{Body: bytes.Repeat([]byte("abc"), 1<<20)}}
	_, conn := serve(t, Config{Unary: func(context.Context, any, *grpc.UnaryServerInfo, grpc.UnaryHandler) (any, error) {
		return response, nil
	}})
	w, before := dial(t, conn.Target()), liveHeap()
	for id := uint32(1); id < 100; id += 2 {
		w.open(id, unaryPath)
		require.NoError(t, w.WriteData(id, true, appendPrefix(nil, 0)))
		await[*http2.MetaHeadersFrame](w)
	}
	if grown := liveHeap() - before; grown > 10<<20 {
		t.Errorf("50 unread responses take %d MiB", grown>>20)
	}
	got, err := test.NewTestServiceClient(conn).UnaryCall(t.Context(), &test.SimpleRequest{})
	if err != nil || !proto.Equal(got, response) {
		t.Errorf("the response differs: %v", err)
	}
}

func TestGzip(t *testing.T) {
	s, conn := serve(t, Config{}, grpc.WithDefaultCallOptions(grpc.UseCompressor(gzip.Name)))
	c := test.NewTestServiceClient(conn)
	for size, want := range map[int]codes.Code{0: codes.OK, 100: codes.OK, 3 << 20: codes.OK, 5 << 20: codes.ResourceExhausted} {
		payload := &test.Payload{Body: make([]byte, size)}
		if _, err := c.UnaryCall(t.Context(), &test.SimpleRequest{Payload: payload}); status.Code(err) != want {
			t.Errorf("%d bytes: %v", size, err)
		}
		in, err := c.StreamingInputCall(t.Context())
		require.NoError(t, err)
		require.NoError(t, in.Send(&test.StreamingInputCallRequest{Payload: payload}))
		if r, err := in.CloseAndRecv(); status.Code(err) != want || err == nil && int(r.AggregatedPayloadSize) != size {
			t.Errorf("%d bytes on a stream: %v, %v", size, r, err)
		}
	}
	awaitIdle(t, s)
}

func TestGoAwayServesCallsInFlight(t *testing.T) {
	s, conn := serve(t, Config{})
	w := dial(t, conn.Target())
	w.sync()
	var stopping sync.WaitGroup
	stopping.Go(s.GracefulStop)
	if last := await[*http2.GoAwayFrame](w).LastStreamID; last != math.MaxInt32 {
		t.Fatalf("the first GOAWAY names stream %d", last)
	}
	ping := await[*http2.PingFrame](w).Data
	w.open(1, unaryPath)
	require.NoError(t, w.WritePing(true, ping))
	if last := await[*http2.GoAwayFrame](w).LastStreamID; last != 1 {
		t.Errorf("the second GOAWAY names stream %d", last)
	}
	require.NoError(t, w.WriteData(1, true, appendPrefix(nil, 0)))
	if got := w.outcome(1); got != "0" {
		t.Errorf("the call ended with %s", got)
	}
	stopping.Wait()
}

type failingListener struct {
	net.Listener
	errs []error
}

func (l *failingListener) Accept() (net.Conn, error) {
	err := l.errs[0]
	l.errs = l.errs[1:]
	return nil, &net.OpError{Op: "accept", Err: err}
}

func TestTemporaryAcceptErrors(t *testing.T) {
	l := &failingListener{errs: []error{syscall.EMFILE, syscall.ECONNABORTED, net.ErrClosed}}
	if err := New(Config{}).Serve(l); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Serve ended with %v", err)
	}
}
