package gateway

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// incoming returns the context of a gRPC call with the token of the HTTP request, and with
// any header named Grpc-Metadata-*. A certificate's name is nobody here: browsers show
// certificates for pages of others, too.
func incoming(r *http.Request) context.Context {
	md := metadata.MD{}
	for name, values := range r.Header {
		name = strings.ToLower(name)
		if rest, ok := strings.CutPrefix(name, "grpc-metadata-"); ok {
			md.Append(rest, values...)
		} else if name == "authorization" {
			md.Append(name, values...)
		}
	}
	return peer.NewContext(metadata.NewIncomingContext(r.Context(), md), &peer.Peer{Addr: address(r.RemoteAddr)})
}

// address is the net.Addr of a client, as the HTTP server has it.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

func (g *Gateway) serveUnary(w http.ResponseWriter, r *http.Request, m *method) {
	body := newRequests(r.Body, g.maxBytes)
	decode := func(v any) error {
		if err := body.next(v.(proto.Message)); !errors.Is(err, io.EOF) {
			return err
		}
		return nil // nothing is the empty message
	}
	answer, err := m.unary.Handler(m.service, incoming(r), decode, g.unary)
	if err != nil {
		fail(w, err)
		return
	}
	message, err := m.message(answer)
	if err != nil {
		fail(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if err := writeJSON(w, "", message, ""); err != nil {
		panic(http.ErrAbortHandler) // the client must not take a part for the whole
	}
}

// message returns an answer as a message. Services may hand out one that is encoded.
func (m *method) message(answer any) (_ proto.Message, err error) {
	defer mvcc.Catch(func(cause error) { err = apply.Unreadable(cause) })
	if large, ok := answer.(interface{ Message() proto.Message }); ok {
		return large.Message(), nil
	}
	data, encoded := answer.(mem.BufferSlice)
	if !encoded {
		return answer.(proto.Message), nil
	}
	message := m.answer.New().Interface()
	return message, proto.Unmarshal(data.Materialize(), message)
}

// serveStream reads requests from the body, one after another, and writes an answer a line.
func (g *Gateway) serveStream(w http.ResponseWriter, r *http.Request, m *method) {
	control := http.NewResponseController(w)
	control.EnableFullDuplex() // only HTTP/1 needs it
	began := false
	s := &stream{ctx: incoming(r), gateway: g, method: m, requests: newRequests(r.Body, g.maxBytes)}
	defer s.close()
	s.write = func(opening string, message proto.Message) error {
		if !began {
			began = true
			w.Header().Set("Content-Type", "application/json")
		}
		if err := writeJSON(w, opening, message, "}\n"); err != nil {
			return err
		}
		return control.Flush()
	}
	if err := s.serve(); err != nil {
		s.mu.Lock()
		if !began {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(httpStatus(status.Code(err)))
		}
		s.mu.Unlock()
		s.fail(err)
	}
}

// A stream is a grpc.ServerStream of JSON.
type stream struct {
	ctx      context.Context
	gateway  *Gateway
	method   *method
	requests *requests
	write    func(opening string, message proto.Message) error // and a closing brace
	received bool
	mu       sync.Mutex // held around write
	closed   bool
}

func (s *stream) serve() error {
	info := &grpc.StreamServerInfo{FullMethod: s.method.name, IsClientStream: s.method.stream.ClientStreams, IsServerStream: s.method.stream.ServerStreams}
	return s.gateway.stream(s.method.service, s, info, s.method.stream.Handler)
}

func (s *stream) Context() context.Context     { return s.ctx }
func (s *stream) SetHeader(metadata.MD) error  { return nil }
func (s *stream) SendHeader(metadata.MD) error { return nil }
func (s *stream) SetTrailer(metadata.MD)       {}

// RecvMsg reads the next request. A method that takes only one gets the empty message when
// there is none.
func (s *stream) RecvMsg(v any) error {
	err := s.requests.next(v.(proto.Message))
	if errors.Is(err, io.EOF) && !s.received && !s.method.stream.ClientStreams {
		err = nil
	}
	s.received = true
	return err
}

func (s *stream) SendMsg(v any) error {
	message, err := s.method.message(v)
	if err != nil {
		return err
	}
	return s.send(`{"result":`, message)
}

// fail writes the error that ended the stream, if the client still listens.
func (s *stream) fail(err error) {
	if s.ctx.Err() != nil {
		return
	}
	s.send(`{"error":`, status.Convert(err).Proto())
}

func (s *stream) send(opening string, message proto.Message) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return io.ErrClosedPipe
	}
	return s.write(opening, message)
}

// close stops goroutines that outlive the handler from writing to a finished response.
func (s *stream) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
}
