package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	test "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// service is gRPC's own for tests between implementations, as its interop-test-descriptions.md
// describes it.
type service struct {
	test.UnimplementedTestServiceServer
}

const echoHeader, echoTrailer = "x-grpc-test-echo-initial", "x-grpc-test-echo-trailing-bin"

func echo(ctx context.Context) {
	md, _ := metadata.FromIncomingContext(ctx)
	if v := md.Get(echoHeader); len(v) > 0 {
		grpc.SetHeader(ctx, metadata.Pairs(echoHeader, v[0]))
	}
	if v := md.Get(echoTrailer); len(v) > 0 {
		grpc.SetTrailer(ctx, metadata.Pairs(echoTrailer, v[0]))
	}
}

func (service) EmptyCall(context.Context, *test.Empty) (*test.Empty, error) {
	return &test.Empty{}, nil
}

func (service) UnaryCall(ctx context.Context, r *test.SimpleRequest) (*test.SimpleResponse, error) {
	echo(ctx)
	if s := r.ResponseStatus; s != nil {
		return nil, status.Error(codes.Code(s.Code), s.Message)
	}
	return &test.SimpleResponse{Payload: &test.Payload{Body: make([]byte, r.ResponseSize)}}, nil
}

func (service) StreamingInputCall(s grpc.ClientStreamingServer[test.StreamingInputCallRequest, test.StreamingInputCallResponse]) error {
	sum := 0
	for {
		r, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return s.SendAndClose(&test.StreamingInputCallResponse{AggregatedPayloadSize: int32(sum)})
		}
		if err != nil {
			return err
		}
		sum += len(r.Payload.GetBody())
	}
}

func (service) StreamingOutputCall(r *test.StreamingOutputCallRequest, s grpc.ServerStreamingServer[test.StreamingOutputCallResponse]) error {
	for _, p := range r.ResponseParameters {
		if err := s.Send(&test.StreamingOutputCallResponse{Payload: &test.Payload{Body: make([]byte, p.Size)}}); err != nil {
			return err
		}
	}
	return nil
}

func (v service) FullDuplexCall(s grpc.BidiStreamingServer[test.StreamingOutputCallRequest, test.StreamingOutputCallResponse]) error {
	echo(s.Context())
	for {
		r, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if s := r.ResponseStatus; s != nil {
			return status.Error(codes.Code(s.Code), s.Message)
		}
		if err := Together(s.Context(), func() error { return v.StreamingOutputCall(r, s) }); err != nil {
			return err
		}
	}
}

// serve returns a client of a server with the service.
func serve(t testing.TB, config Config, options ...grpc.DialOption) (*Server, *grpc.ClientConn) {
	s := New(config)
	test.RegisterTestServiceServer(s, service{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(l)
	t.Cleanup(s.Stop)
	c, err := grpc.NewClient(l.Addr().String(), append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return s, c
}

// prompt has calls run both ways: on the goroutine that reads, and beside it.
var prompt = map[string]Config{"prompt": {Prompt: []string{test.TestService_UnaryCall_FullMethodName}}, "detached": {}}

func TestUnary(t *testing.T) {
	for name, config := range prompt {
		t.Run(name, func(t *testing.T) {
			_, conn := serve(t, config)
			c := test.NewTestServiceClient(conn)
			if _, err := c.EmptyCall(t.Context(), &test.Empty{}); err != nil {
				t.Fatal(err)
			}
			// Larger than any window, both ways, and many at once.
			var group sync.WaitGroup
			for i := range 50 {
				group.Go(func() {
					size := []int{0, 10, 100_000, 3_000_000}[i%4]
					r, err := c.UnaryCall(t.Context(), &test.SimpleRequest{ResponseSize: int32(size), Payload: &test.Payload{Body: make([]byte, size)}})
					if err != nil || len(r.Payload.Body) != size {
						t.Errorf("%d bytes: %v", size, err)
					}
				})
			}
			group.Wait()
			for _, want := range []*status.Status{status.New(codes.Unknown, "test status message"), status.New(codes.NotFound, "\t\ntest with whitespace\r\nand Unicode BMP ☺ and non-BMP 😈 100%\t\n")} {
				_, err := c.UnaryCall(t.Context(), &test.SimpleRequest{ResponseStatus: &test.EchoStatus{Code: int32(want.Code()), Message: want.Message()}})
				if got := status.Convert(err); got.Code() != want.Code() || got.Message() != want.Message() {
					t.Errorf("the status is %v, want %v", got, want)
				}
			}
			_, err := c.UnaryCall(t.Context(), &test.SimpleRequest{Payload: &test.Payload{Body: make([]byte, 5<<20)}})
			if status.Code(err) != codes.ResourceExhausted {
				t.Errorf("a message that is too large: %v", err)
			}
		})
	}
}

func TestUnknown(t *testing.T) {
	_, conn := serve(t, Config{})
	for path, want := range map[string]string{
		"/grpc.testing.TestService/None": "unknown method None for service grpc.testing.TestService",
		"/none/Call":                     "unknown service none",
	} {
		err := conn.Invoke(t.Context(), path, &test.Empty{}, &test.Empty{})
		if status.Code(err) != codes.Unimplemented || status.Convert(err).Message() != want {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestStreams(t *testing.T) {
	_, conn := serve(t, Config{})
	c := test.NewTestServiceClient(conn)
	in, err := c.StreamingInputCall(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	sum := 0
	for _, size := range []int{27182, 8, 2_000_000, 0, 45904} {
		sum += size
		if err := in.Send(&test.StreamingInputCallRequest{Payload: &test.Payload{Body: make([]byte, size)}}); err != nil {
			t.Fatal(err)
		}
	}
	if r, err := in.CloseAndRecv(); err != nil || int(r.AggregatedPayloadSize) != sum {
		t.Errorf("the server got %v, want %d; %v", r, sum, err)
	}
	both, err := c.FullDuplexCall(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for range 20 {
		sizes := []int32{31415, 9, 1, 2_000_000, 0}
		var want []*test.ResponseParameters
		for _, size := range sizes {
			want = append(want, &test.ResponseParameters{Size: size})
		}
		if err := both.Send(&test.StreamingOutputCallRequest{ResponseParameters: want}); err != nil {
			t.Fatal(err)
		}
		for _, size := range sizes {
			if r, err := both.Recv(); err != nil || len(r.Payload.GetBody()) != int(size) {
				t.Fatalf("%d bytes came, want %d; %v", len(r.GetPayload().GetBody()), size, err)
			}
		}
	}
	both.CloseSend()
	if _, err := both.Recv(); !errors.Is(err, io.EOF) {
		t.Errorf("the end of a stream: %v", err)
	}
}

func TestMetadata(t *testing.T) {
	_, conn := serve(t, Config{})
	c := test.NewTestServiceClient(conn)
	ctx := metadata.AppendToOutgoingContext(t.Context(), echoHeader, "hello", echoTrailer, "\xab\x00\xff")
	var header, trailer metadata.MD
	if _, err := c.UnaryCall(ctx, &test.SimpleRequest{}, grpc.Header(&header), grpc.Trailer(&trailer)); err != nil {
		t.Fatal(err)
	}
	if strings.Join(header[echoHeader], ",") != "hello" || strings.Join(trailer[echoTrailer], ",") != "\xab\x00\xff" {
		t.Errorf("back came %v and %v", header, trailer)
	}
}

// TestEnds has clients that do not wait for the answer.
func TestEnds(t *testing.T) {
	_, conn := serve(t, Config{})
	c := test.NewTestServiceClient(conn)
	for name, end := range map[string]func() (context.Context, context.CancelFunc){
		"cancel": func() (context.Context, context.CancelFunc) { return context.WithCancel(t.Context()) },
		"timeout": func() (context.Context, context.CancelFunc) {
			return context.WithTimeout(t.Context(), time.Millisecond)
		},
	} {
		ctx, cancel := end()
		s, err := c.FullDuplexCall(ctx)
		if name == "cancel" {
			cancel()
		}
		if err == nil {
			_, err = s.Recv()
		}
		if code := status.Code(err); code != codes.Canceled && code != codes.DeadlineExceeded {
			t.Errorf("%s: %v", name, err)
		}
		cancel()
	}
	// A client that takes nothing holds up nobody else.
	slow, err := c.FullDuplexCall(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	slow.Send(&test.StreamingOutputCallRequest{ResponseParameters: []*test.ResponseParameters{{Size: 3_000_000}, {Size: 3_000_000}}})
	if _, err := c.EmptyCall(t.Context(), &test.Empty{}); err != nil {
		t.Error(err)
	}
}

func TestLimits(t *testing.T) {
	_, conn := serve(t, Config{MaxStreams: 1})
	c := test.NewTestServiceClient(conn)
	ctx, cancel := context.WithCancel(t.Context())
	if _, err := c.FullDuplexCall(ctx); err != nil {
		t.Fatal(err)
	}
	short, end := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer end()
	if _, err := c.EmptyCall(short, &test.Empty{}); status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("a second call at a time: %v", err)
	}
	cancel()
	if _, err := c.EmptyCall(t.Context(), &test.Empty{}); err != nil {
		t.Error(err)
	}
}

func TestGracefulStop(t *testing.T) {
	s, conn := serve(t, Config{})
	both, err := test.NewTestServiceClient(conn).FullDuplexCall(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ask := func() error {
		if err := both.Send(&test.StreamingOutputCallRequest{ResponseParameters: []*test.ResponseParameters{{Size: 7}}}); err != nil {
			return err
		}
		_, err := both.Recv()
		return err
	}
	if err := ask(); err != nil {
		t.Fatal(err)
	}
	stopped := make(chan struct{})
	go func() {
		s.GracefulStop()
		close(stopped)
	}()
	if err := ask(); err != nil {
		t.Errorf("a call that was under way: %v", err)
	}
	both.CloseSend()
	if _, err := both.Recv(); !errors.Is(err, io.EOF) {
		t.Error(err)
	}
	<-stopped
}

func TestPings(t *testing.T) {
	// The server asks, the client answers, and the connection stays.
	_, conn := serve(t, Config{Silence: time.Millisecond, Patience: 10 * time.Second})
	c := test.NewTestServiceClient(conn)
	both, err := c.FullDuplexCall(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for range 20 {
		if err := both.Send(&test.StreamingOutputCallRequest{ResponseParameters: []*test.ResponseParameters{{}}}); err != nil {
			t.Fatal(err)
		}
		if _, err := both.Recv(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestAllocations counts what one call costs beside its handler and messages. Where requests take
// microseconds, this is most of what there is to save.
func TestAllocations(t *testing.T) {
	const most = 30
	s := New(Config{})
	test.RegisterTestServiceServer(s, service{})
	ours, theirs := net.Pipe()
	go s.greet(theirs)
	defer s.Stop()
	var fields bytes.Buffer
	encoder := hpack.NewEncoder(&fields)
	for _, f := range []hpack.HeaderField{{Name: ":method", Value: "POST"}, {Name: ":path", Value: test.TestService_EmptyCall_FullMethodName}, {Name: "content-type", Value: "application/grpc"}} {
		f.Sensitive = true // or the second call would be shorter
		encoder.WriteField(f)
	}
	framer := http2.NewFramer(ours, ours)
	framer.SetReuseFrames()
	io.WriteString(ours, http2.ClientPreface)
	id := uint32(1)
	call := func() {
		sent := make(chan error, 1)
		go func() { // a pipe holds nothing
			sent <- errors.Join(framer.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: fields.Bytes(), EndHeaders: true}),
				framer.WriteData(id, true, make([]byte, prefix)))
		}()
		for {
			f, err := framer.ReadFrame()
			if err != nil {
				t.Fatal(err)
			}
			if h, ok := f.(*http2.HeadersFrame); ok && h.StreamEnded() {
				break
			}
		}
		if err := <-sent; err != nil {
			t.Fatal(err)
		}
		id += 2
	}
	if n := testing.AllocsPerRun(100, call); n > most {
		t.Errorf("a call allocates %.0f times, client included; want at most %d", n, most)
	}
}

// TestMeasuringPings has a client that gets a lot at once. It finds out with pings how much it
// could take, which must not cost it the connection.
func TestMeasuringPings(t *testing.T) {
	_, conn := serve(t, Config{MinPing: time.Hour})
	c := test.NewTestServiceClient(conn)
	var calls sync.WaitGroup
	for range 10 {
		calls.Go(func() {
			for range 5 {
				if _, err := c.UnaryCall(t.Context(), &test.SimpleRequest{ResponseSize: 3 << 20}); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	calls.Wait()
}

// TestTooManyPings has a client that asks all the time: it is sent away.
func TestTooManyPings(t *testing.T) {
	s, _ := serve(t, Config{MinPing: time.Hour})
	ours, theirs := net.Pipe()
	go s.greet(theirs)
	go func() {
		io.WriteString(ours, http2.ClientPreface+"\x00\x00\x00\x04\x00\x00\x00\x00\x00")
		for range 5 {
			io.WriteString(ours, "\x00\x00\x08\x06\x00\x00\x00\x00\x00are you?")
		}
	}()
	all, err := io.ReadAll(ours)
	if err != nil || !bytes.HasSuffix(all, []byte("too_many_pings")) {
		t.Errorf("it ends with %q, %v", all[max(0, len(all)-30):], err)
	}
}

// FuzzConn has clients that do not speak HTTP/2, or not well: the server stays, and so do its
// other clients.
func FuzzConn(f *testing.F) {
	request, _ := proto.Marshal(&test.SimpleRequest{ResponseSize: 10})
	f.Add([]byte("\x00\x00\x00\x04\x00\x00\x00\x00\x00"))
	f.Add(append([]byte("\x00\x00\x07\x00\x01\x00\x00\x00\x01\x00\x00\x00\x00\x02"), request...))
	s, conn := serve(f, Config{})
	c := test.NewTestServiceClient(conn)
	f.Fuzz(func(t *testing.T, data []byte) {
		ours, theirs := net.Pipe()
		ended := make(chan struct{})
		go func() {
			s.greet(theirs)
			close(ended)
		}()
		go io.Copy(io.Discard, ours)
		ours.Write(append([]byte(http2.ClientPreface), data...))
		ours.Close()
		if _, err := c.EmptyCall(t.Context(), &test.Empty{}); err != nil {
			t.Error(err)
		}
	})
}

func BenchmarkCall(b *testing.B) {
	for name, config := range prompt {
		b.Run(name, func(b *testing.B) {
			_, conn := serve(b, config)
			c := test.NewTestServiceClient(conn)
			r := &test.SimpleRequest{Payload: &test.Payload{Body: bytes.Repeat([]byte("x"), 256)}}
			for b.Loop() {
				if _, err := c.UnaryCall(b.Context(), r); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
