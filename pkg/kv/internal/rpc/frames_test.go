package rpc

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	test "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/protobuf/proto"
)

// addScripts seeds a fuzzer whose input is steps of three bytes.
func addScripts(f *testing.F) {
	for seed := range byte(100) {
		script := make([]byte, 3*60)
		_, _ = rand.NewChaCha8([32]byte{seed}).Read(script) // never fails
		f.Add(script)
	}
}

// handlers counts the stream handlers that run.
type handlers struct{ atomic.Int64 }

func (h *handlers) count(service any, s grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	h.Add(1)
	defer h.Add(-1)
	return handle(service, s)
}

const fuzzMaxReceive = 1000

// A sample is a call, well-formed or not.
type sample struct {
	path, encoding string
	body           []byte
}

func samples(t testing.TB) (all []sample) {
	large := &test.Payload{Body: make([]byte, 2*fuzzMaxReceive)}
	for _, kind := range []struct {
		path        string
		good, large proto.Message
	}{
		{unaryPath, &test.SimpleRequest{ResponseSize: 9}, &test.SimpleRequest{Payload: large}},
		{duplexPath, &test.StreamingOutputCallRequest{ResponseParameters: []*test.ResponseParameters{{Size: 3}, {Size: 5}}}, &test.StreamingOutputCallRequest{Payload: large}},
	} {
		good, packed := framed(t, kind.good, false), framed(t, kind.good, true)
		for _, body := range [][]byte{
			good, packed, nil, slices.Concat(good, good), good[:len(good)-1],
			framed(t, kind.large, false), framed(t, kind.large, true),
			{0, 0, 0, 0, 1, 0xff}, {1, 0, 0, 0, 1, 0xff}, {2, 0, 0, 0, 0},
		} {
			all = append(all, sample{kind.path, "identity", body}, sample{kind.path, "gzip", body})
		}
		all = append(all, sample{kind.path, "snappy", good}, sample{kind.path + "x", "identity", good})
	}
	return all
}

// play interleaves calls as the script says, in frames that HTTP/2 allows, and returns the
// result of each call that it did not reset.
func play(w *wire, all []sample, script []byte) (results []string) {
	type open struct {
		id   uint32
		left []byte
	}
	var calls []*open
	var ended []uint32
	sent, next := map[uint32]int{}, uint32(1)
	for ; len(script) >= 3; script = script[3:] {
		op, arg := script[0]%10, int(script[2])
		if op < 3 || len(calls) == 0 {
			sent[next] = arg % len(all)
			s := all[sent[next]]
			block := headerBlock(s.path, "grpc-encoding", s.encoding)
			split := 1 + int(script[1])%len(block)
			require.NoError(w.t, w.WriteHeaders(http2.HeadersFrameParam{StreamID: next, BlockFragment: block[:split], PadLength: op}))
			require.NoError(w.t, w.WriteContinuation(next, true, block[split:]))
			calls, next = append(calls, &open{next, s.body}), next+2
			continue
		}
		i := int(script[1]) % len(calls)
		switch c := calls[i]; op {
		case 3, 4:
			n := arg % (len(c.left) + 1)
			require.NoError(w.t, w.WriteDataPadded(c.id, false, c.left[:n], make([]byte, arg%4)))
			c.left = c.left[n:]
		case 5, 6:
			require.NoError(w.t, w.WriteData(c.id, true, c.left))
			ended, calls = append(ended, c.id), slices.Delete(calls, i, i+1)
		case 7:
			require.NoError(w.t, w.WriteRSTStream(c.id, http2.ErrCodeCancel))
			calls = slices.Delete(calls, i, i+1)
		case 8:
			require.NoError(w.t, w.WriteWindowUpdate(c.id, uint32(1+arg)))
		case 9:
			require.NoError(w.t, w.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: uint32(arg % 16)}))
		}
	}
	require.NoError(w.t, w.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 65535}))
	for _, c := range calls {
		require.NoError(w.t, w.WriteRSTStream(c.id, http2.ErrCodeCancel))
	}
	for _, id := range ended {
		outcome := w.outcome(id)
		results = append(results, fmt.Sprintf("sample %d: status %s, body %x", sent[id], outcome, w.bodies[id]))
	}
	return results
}

// FuzzAgainstGRPC sends the same frames to this server and to grpc-go's. Every call must end
// with the same status and bytes, and leave no stream, handler or buffer behind.
func FuzzAgainstGRPC(f *testing.F) {
	addScripts(f)
	var running handlers
	ours, conn := serve(f, Config{MaxReceive: fuzzMaxReceive, Stream: running.count})
	// Compressing responses is the server's choice, and ours does not.
	theirs := grpc.NewServer(grpc.MaxRecvMsgSize(fuzzMaxReceive),
		grpc.UnaryInterceptor(func(ctx context.Context, r any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			if err := grpc.SetSendCompressor(ctx, "identity"); err != nil {
				return nil, err
			}
			return handle(ctx, r)
		}),
		grpc.StreamInterceptor(func(service any, s grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			if err := grpc.SetSendCompressor(s.Context(), "identity"); err != nil {
				return err
			}
			return running.count(service, s, info, handle)
		}))
	test.RegisterTestServiceServer(theirs, service{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(f, err)
	go func() { _ = theirs.Serve(l) }() // a failure shows in dial
	f.Cleanup(theirs.Stop)
	all := samples(f)
	f.Fuzz(func(t *testing.T, script []byte) {
		script = script[:min(len(script), 300)]
		w := dial(t, conn.Target())
		got, want := play(w, all, script), play(dial(t, l.Addr().String()), all, script)
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("%s; grpc-go: %s", got[i], want[i])
			}
		}
		w.sync()
		awaitIdle(t, ours)
		eventually(t, "all handlers have returned", func() bool { return running.Load() == 0 })
	})
}

// FuzzFrames ignores flow control and stream states. After every step the streams and the
// buffered bytes must be within their limits.
func FuzzFrames(f *testing.F) {
	addScripts(f)
	const maxStreams, maxReceive = 4, 100_000
	var running handlers
	s, _ := serve(f, Config{MaxStreams: maxStreams, MaxReceive: maxReceive, Stream: running.count})
	all := samples(f)
	f.Fuzz(func(t *testing.T, script []byte) {
		ours, theirs := net.Pipe()
		go s.greet(theirs)
		go func() { _, _ = io.Copy(io.Discard, ours) }()
		out := bytes.NewBufferString(http2.ClientPreface)
		w, opened := &wire{Framer: http2.NewFramer(out, nil), t: t}, uint32(0)
		for ; len(script) >= 3; script = script[3:] {
			op, arg := script[0], script[2]
			one, id := all[int(arg)%len(all)], 2*(opened-uint32(script[1])%max(1, min(opened, 6)))-1
			switch {
			case op < 70 || opened == 0:
				w.open(2*opened+1, one.path, "grpc-encoding", one.encoding)
				opened++
			case op < 130:
				require.NoError(t, w.WriteData(id, op%2 == 0, one.body))
			case op < 170:
				require.NoError(t, w.WriteData(id, false, appendPrefix(nil, int(arg)*500)))
			case op < 200:
				for range arg / 4 {
					require.NoError(t, w.WriteData(id, false, make([]byte, maxFrame)))
				}
			case op < 246:
				require.NoError(t, w.WriteRSTStream(id, http2.ErrCodeCancel))
			default:
				require.NoError(t, w.WriteRawFrame(http2.FrameType(op-246), http2.Flags(script[1]), id*uint32(arg&1), script[:min(len(script), int(arg>>4))]))
			}
			if _, err := out.WriteTo(ours); err != nil {
				break // a connection error
			}
			if u := s.usage(); u.calls > maxStreams || running.Load() > maxStreams || u.held < u.calls*callCost ||
				u.arrived > u.calls*(maxReceive+streamWindow) || u.queued > 2*maxQueued {
				t.Errorf("the server holds %+v and runs %d handlers", u, running.Load())
			}
		}
		require.NoError(t, ours.Close())
		awaitIdle(t, s)
		eventually(t, "all handlers have returned", func() bool { return running.Load() == 0 })
	})
}
