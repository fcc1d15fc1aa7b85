// Package rpc is a gRPC server for calls that take less time than it takes to hand them from
// one goroutine to the next. Whoever reads a request also runs its handler and writes the
// answer; before the handler waits for anything, somebody else reads on. What several handlers
// answer at a time goes out in one write.
//
// It serves what protoc-gen-go-grpc generates, with the interceptors, contexts, errors and
// limits of google.golang.org/grpc, whose client is what it is tested with. Messages are
// protocol buffers; requests may be compressed with gzip. What a connection can make it hold is
// bounded (budget.go). Package v3api uses it.
package rpc

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
)

// Config says how a server behaves.
type Config struct {
	// Unary and Stream are around every call; nil for nothing.
	Unary  grpc.UnaryServerInterceptor
	Stream grpc.StreamServerInterceptor
	// Prompt names methods, as /service/method, whose handlers call Detach before they wait
	// for anything or work for long. The others need not.
	Prompt []string

	MaxReceive int    // bytes that a message of a client may have; 4 MiB when zero
	MaxStreams uint32 // calls at a time on a connection; as many as its memory budget allows when zero

	// MinPing is the time that a client has to leave between pings, or it is cut off.
	MinPing time.Duration
	// Silence is how long a client may say nothing until it is asked whether it is there,
	// and Patience how long it may take to answer. No Silence is no question.
	Silence, Patience time.Duration
}

// A Server is what services are registered with before Serve. It is a grpc.ServiceRegistrar.
type Server struct {
	config   Config
	services map[string]grpc.ServiceInfo
	methods  map[string]*method
	decoding sync.Mutex // see unmarshal

	mu        sync.Mutex
	listeners []net.Listener
	conns     map[*conn]struct{}
	idle      []chan *conn // goroutines that wait for something to read, the last to come first
	stopping  bool
	empty     sync.Cond // no conns
}

type method struct {
	name    string // /service/method
	service any
	prompt  bool
	unary   *grpc.MethodDesc
	stream  *grpc.StreamDesc // when unary is nil
}

// New returns a server without services.
func New(config Config) *Server {
	config.MaxReceive = cmp.Or(config.MaxReceive, 4<<20)
	config.MaxReceive = min(config.MaxReceive, math.MaxInt32-2*streamWindow) // it has to fit a window
	config.MaxStreams = cmp.Or(config.MaxStreams, math.MaxUint32)
	s := &Server{config: config, services: map[string]grpc.ServiceInfo{}, methods: map[string]*method{}, conns: map[*conn]struct{}{}}
	s.empty.L = &s.mu
	return s
}

// RegisterService adds a service, as generated code asks for it.
func (s *Server) RegisterService(desc *grpc.ServiceDesc, service any) {
	info := grpc.ServiceInfo{Metadata: desc.Metadata}
	add := func(name string, m *method) {
		m.name, m.service = "/"+desc.ServiceName+"/"+name, service
		m.prompt = slices.Contains(s.config.Prompt, m.name)
		s.methods[m.name] = m
	}
	for _, m := range desc.Methods {
		add(m.MethodName, &method{unary: &m})
		info.Methods = append(info.Methods, grpc.MethodInfo{Name: m.MethodName})
	}
	for _, m := range desc.Streams {
		add(m.StreamName, &method{stream: &m})
		info.Methods = append(info.Methods, grpc.MethodInfo{Name: m.StreamName, IsClientStream: m.ClientStreams, IsServerStream: m.ServerStreams})
	}
	s.services[desc.ServiceName] = info
}

// GetServiceInfo returns what was registered, by the services' names.
func (s *Server) GetServiceInfo() map[string]grpc.ServiceInfo { return s.services }

// Serve takes connections, which begin with HTTP/2's preface, until the listener or the server
// is closed.
func (s *Server) Serve(l net.Listener) error {
	s.mu.Lock()
	s.listeners = append(s.listeners, l)
	stopping := s.stopping
	s.mu.Unlock()
	if stopping {
		l.Close()
	}
	for pause := time.Duration(0); ; {
		c, err := l.Accept()
		if err == nil {
			pause = 0
			go s.greet(c)
			continue
		}
		s.mu.Lock()
		stopping := s.stopping
		s.mu.Unlock()
		if stopping {
			return nil
		}
		var cause interface{ Temporary() bool } // such as EMFILE
		if !errors.As(err, &cause) || !cause.Temporary() {
			return err
		}
		pause = min(max(2*pause, 5*time.Millisecond), time.Second)
		time.Sleep(pause)
	}
}

// add notes a connection, unless it comes too late.
func (s *Server) add(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopping {
		s.conns[c] = struct{}{}
	}
	return !s.stopping
}

func (s *Server) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	if len(s.conns) == 0 {
		s.empty.Broadcast()
	}
}

// close ends the listeners and returns the connections that are left.
func (s *Server) close() (left []*conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping = true
	for _, l := range s.listeners {
		l.Close()
	}
	left = slices.Collect(maps.Keys(s.conns))
	for _, next := range s.idle {
		next <- nil
	}
	s.idle = nil
	return left
}

// Stop closes all connections. The contexts of calls end; their handlers may run on.
func (s *Server) Stop() {
	for _, c := range s.close() {
		c.close(net.ErrClosed)
	}
}

// GracefulStop takes no new calls and returns when those that were begun have an answer.
func (s *Server) GracefulStop() {
	var drains sync.WaitGroup
	defer drains.Wait()
	for _, c := range s.close() {
		drains.Go(c.drain) // a client that does not read must not delay the others
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.conns) > 0 {
		s.empty.Wait()
	}
}

// maxIdle is how many goroutines are kept. One that has run has a stack of the right size.
const maxIdle = 64

// readOn has another goroutine read from the connection.
func (s *Server) readOn(c *conn) {
	s.mu.Lock()
	n := len(s.idle)
	if n == 0 {
		s.mu.Unlock()
		go s.work(c) // ends with the connection, or with the server
		return
	}
	next := s.idle[n-1]
	s.idle = s.idle[:n-1]
	s.mu.Unlock()
	next <- c
}

func (s *Server) work(c *conn) {
	next := make(chan *conn, 1)
	for {
		c.read()
		s.mu.Lock()
		if s.stopping || len(s.idle) == maxIdle {
			s.mu.Unlock()
			return
		}
		s.idle = append(s.idle, next)
		s.mu.Unlock()
		c = <-next
		if c == nil {
			return
		}
	}
}

// Detach lets the connection on which ctx's call came go on with others. A handler of a Prompt
// method calls it BEFORE it waits.
func Detach(ctx context.Context) {
	if c, ok := grpc.ServerTransportStreamFromContext(ctx).(*call); ok {
		c.detach()
	}
}

// Together has all that f sends on ctx's stream go out in one piece, or few.
func Together(ctx context.Context, f func() error) error {
	c, ok := grpc.ServerTransportStreamFromContext(ctx).(*call)
	if !ok {
		return f()
	}
	c.together = true
	err := f()
	c.together = false
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	c.conn.flush()
	return err
}
