// Package relay is the part of noded through which a workstation that reaches one node reaches all.
// pkg/cluster/contexts is the client.
//
// The client upgrades a request for Path on layout.InspectPort, with its certificate, and then
// speaks HTTP/2. The response to the upgrade has a Status in StatusHeader.
// A CONNECT (RFC 9113, section 8.5) opens a TCP connection to a node, or fails with 403 if that is
// not allowed, with 503 if the node refuses it, and otherwise with 502. Its body may begin before the response.
//
// The relay lends no identity. Inside each connection the client does its own TLS handshake with
// the node, which decides by the client's certificate.
package relay

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/bulk"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The request that starts a relay.
const (
	Path     = "/v1/relay"
	Protocol = "corebox-relay"
)

// StatusHeader has JSON.
const StatusHeader = "Corebox-Relay-Status"

const (
	maxStreams  = 300 // nodectl logs follows up to 256 nodes
	dialTimeout = 3500 * time.Millisecond
	keepalive   = time.Minute
)

// A Status is what the node knows of its cluster.
type Status struct {
	Endpoints []string `json:"endpoints"` // of the store
	Connected bool     `json:"connected"` // to a quorum
}

// A Server relays for one node.
type Server struct {
	Status func() Status
	// IsMember reports whether a node of the cluster has an address.
	IsMember func(context.Context, netip.Addr) (bool, error)
}

// Serve takes an upgraded connection, whose user's certificate the caller has verified. It closes
// the connection, at the latest when ctx ends.
func (s Server) Serve(ctx context.Context, conn net.Conn, user *x509.Certificate) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	server := &http.Server{
		Handler:   http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.handle(w, r, Role(user)) }),
		Protocols: new(http.Protocols), ReadHeaderTimeout: 20 * time.Second, MaxHeaderBytes: 4 << 10, ErrorLog: log.New(io.Discard, "", 0),
		// One stream that is not read must leave the others some of the connection's window.
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: maxStreams, MaxReceiveBufferPerStream: 1 << 20, MaxReceiveBufferPerConnection: 4<<20 - 1,
			MaxReadFrameSize: 32 << 10, SendPingTimeout: keepalive, PingTimeout: keepalive,
		},
	}
	server.Protocols.SetUnencryptedHTTP2(true)
	_ = server.Serve(&single{Conn: conn, done: ctx.Done(), cancel: cancel}) // it ends with the connection
}

func (s Server) handle(w http.ResponseWriter, r *http.Request, role layout.Role) {
	if r.Method != http.MethodConnect {
		http.Error(w, "a relay takes only CONNECT", http.StatusMethodNotAllowed)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), dialTimeout)
	defer cancel()
	if err := s.admit(ctx, role, r.Host); err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	node, err := new(net.Dialer).DialContext(ctx, "tcp", r.Host)
	if errors.Is(err, syscall.ECONNREFUSED) {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	// From here on, the two ends see any error.
	context.AfterFunc(r.Context(), func() { _ = node.Close() })
	go func() {
		if _, err := io.Copy(node, r.Body); err == nil { // the client has closed it; TLS has its own half-close
			_ = node.Close()
		}
	}()
	_ = http.NewResponseController(w).Flush()
	_, _ = bulk.Copy(flushing{w}, node)
}

type flushing struct{ w http.ResponseWriter }

func (f flushing) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	if err != nil {
		return n, err
	}
	return n, http.NewResponseController(f.w).Flush()
}

// A single is a connection, and a listener that has only that one.
type single struct {
	net.Conn
	accepted bool
	done     <-chan struct{}
	cancel   context.CancelFunc
}

func (s *single) Accept() (net.Conn, error) {
	if s.accepted {
		<-s.done
		return nil, net.ErrClosed
	}
	s.accepted = true
	return s, nil
}

func (s *single) Addr() net.Addr { return s.LocalAddr() }

func (s *single) Close() error {
	s.cancel()
	return s.Conn.Close()
}
