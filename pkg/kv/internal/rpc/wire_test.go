package rpc

import (
	"bytes"
	"compress/gzip"
	"io"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	test "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/protobuf/proto"
)

const (
	unaryPath  = test.TestService_UnaryCall_FullMethodName
	duplexPath = test.TestService_FullDuplexCall_FullMethodName
)

// A wire is a client that writes single frames.
type wire struct {
	*http2.Framer
	t        testing.TB
	conn     net.Conn
	outcomes map[uint32]string // a gRPC status code or an HTTP/2 error, by stream
	bodies   map[uint32][]byte
}

func dial(t testing.TB, address string) *wire {
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	w := &wire{Framer: http2.NewFramer(conn, conn), t: t, conn: conn, outcomes: map[uint32]string{}, bodies: map[uint32][]byte{}}
	w.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	_, err = io.WriteString(conn, http2.ClientPreface)
	require.NoError(t, err)
	require.NoError(t, w.WriteSettings())
	return w
}

func headerBlock(path string, more ...string) []byte {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	fields := append([]string{":method", "POST", ":scheme", "http", ":path", path, ":authority", "h", "content-type", "application/grpc"}, more...)
	for i := 0; i < len(fields); i += 2 {
		_ = encoder.WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1], Sensitive: true}) // into memory
	}
	return block.Bytes()
}

func (w *wire) open(id uint32, path string, more ...string) {
	require.NoError(w.t, w.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: headerBlock(path, more...), EndHeaders: true}))
}

func (w *wire) next() http2.Frame {
	w.t.Helper()
	f, err := w.ReadFrame()
	require.NoError(w.t, err)
	id := f.Header().StreamID
	switch f := f.(type) {
	case *http2.DataFrame:
		w.bodies[id] = append(w.bodies[id], f.Data()...)
	case *http2.RSTStreamFrame:
		if w.outcomes[id] == "" {
			w.outcomes[id] = f.ErrCode.String()
		}
	case *http2.MetaHeadersFrame:
		for _, field := range f.Fields {
			if field.Name == "grpc-status" {
				w.outcomes[id] = field.Value
			}
		}
	}
	return f
}

func (w *wire) outcome(id uint32) string {
	w.t.Helper()
	for w.outcomes[id] == "" {
		w.next()
	}
	return w.outcomes[id]
}

func await[F http2.Frame](w *wire) F {
	w.t.Helper()
	for {
		if f, ok := w.next().(F); ok {
			return f
		}
	}
}

// sync returns when the server has read all frames so far.
func (w *wire) sync() {
	w.t.Helper()
	require.NoError(w.t, w.WritePing(false, [8]byte{}))
	await[*http2.PingFrame](w)
}

func framed(t testing.TB, m proto.Message, compress bool) []byte {
	data, err := proto.Marshal(m)
	require.NoError(t, err)
	if !compress {
		return append(appendPrefix(nil, len(data)), data...)
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = w.Write(data)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	data = append(appendPrefix(nil, packed.Len()), packed.Bytes()...)
	data[0] = 1
	return data
}

// usage is what all connections of a server hold.
type usage struct {
	calls, held, arrived, queued int
	reserved                     bool
}

func (s *Server) usage() (u usage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.mu.Lock()
		u.calls, u.held, u.queued = u.calls+len(c.calls), u.held+c.held, u.queued+len(c.out)
		for _, call := range c.calls {
			u.arrived += len(call.arrived)
		}
		c.mu.Unlock()
		if c.reservations.TryAcquire(maxReserved) {
			c.reservations.Release(maxReserved)
		} else {
			u.reserved = true
		}
	}
	return u
}

func eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for start := time.Now(); !holds(); time.Sleep(200 * time.Microsecond) {
		if time.Since(start) > time.Minute {
			t.Fatal("timed out waiting until", what)
		}
	}
}

func awaitIdle(t testing.TB, s *Server) {
	t.Helper()
	eventually(t, "the server holds nothing", func() bool { return s.usage() == usage{} })
}

func liveHeap() int {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}
