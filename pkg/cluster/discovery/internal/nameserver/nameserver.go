// Package nameserver serves a zone over UDP and TCP, and forwards other queries for clients
// on this node.
package nameserver

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/zone"
)

const (
	udpSize        = 1232  // avoids IP fragmentation
	localUDPSize   = 65507 // the largest datagram: fragments are safe within the node, and HAProxy never retries over TCP
	maxConnections = 256   // for each address
	unlimited      = -1    // queries on a connection, which may be pipelined (RFC 7766, section 6.2.1.1)
)

// Access is what a client may ask for.
type Access int

// The levels of access.
const (
	Nothing    Access = iota
	ZoneOnly          // names in the zone
	Everything        // other names too, which are forwarded
)

// A Server answers queries. Set its fields before the first call of Serve.
type Server struct {
	Access    func(client netip.Addr) Access
	Upstreams func() []netip.AddrPort

	forwarder forwarder
	mu        sync.RWMutex
	zone      zone.Zone
}

// Update changes the zone. No query sees a part of the change.
func (s *Server) Update(change func(*zone.Zone)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.zone)
}

// Serve answers on address until ctx ends or a socket fails. It calls listening once both
// sockets are open.
func (s *Server) Serve(ctx context.Context, address netip.AddrPort, listening func()) error {
	packets, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(address))
	if err != nil {
		return fmt.Errorf("cannot serve DNS: %w", err)
	}
	defer func() { _ = packets.Close() }()
	stream, err := net.Listen("tcp", address.String())
	if err != nil {
		return fmt.Errorf("cannot serve DNS: %w", err)
	}
	defer func() { _ = stream.Close() }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	listening()

	ended := make(chan error)
	servers := []*dns.Server{
		{PacketConn: packets, UDPSize: udpSize, ReadTimeout: 24 * time.Hour}, // for UDP, the timeout only wakes the server
		{Listener: netutil.LimitListener(stream, maxConnections), MaxTCPQueries: unlimited},
	}
	for _, server := range servers {
		server.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) { s.respond(ctx, w, q) })
		// Shutdown works only on a server that has started.
		server.NotifyStartedFunc = func() { context.AfterFunc(ctx, func() { _ = server.Shutdown() }) }
		go func() {
			defer cancel()
			ended <- server.ActivateAndServe()
		}()
	}
	return errors.Join(<-ended, <-ended)
}

func (s *Server) respond(ctx context.Context, w dns.ResponseWriter, q *dns.Msg) {
	var client netip.AddrPort
	network, limit := "tcp", dns.MaxMsgSize
	switch remote := w.RemoteAddr().(type) {
	case *net.UDPAddr:
		client, network, limit = remote.AddrPort(), "udp", dns.MinMsgSize
		if edns := q.IsEdns0(); edns != nil {
			limit = min(int(edns.UDPSize()), localUDPSize)
		}
	case *net.TCPAddr:
		client = remote.AddrPort()
	}
	access := s.Access(client.Addr().Unmap())
	if network == "udp" && access != Everything {
		limit = min(limit, udpSize)
	}
	reply := s.reply(ctx, q, network, access)
	answers, truncated := len(reply.Answer), reply.Truncated
	reply.Truncate(limit)
	if answers > 0 && len(reply.Answer) == answers {
		reply.Truncated = truncated // the other sections are optional (RFC 2181, section 9)
	}
	_ = w.WriteMsg(reply) // the client retries
}

func (s *Server) reply(ctx context.Context, q *dns.Msg, network string, access Access) *dns.Msg {
	reply := new(dns.Msg).SetReply(q)
	reply.RecursionAvailable = access == Everything
	edns := q.IsEdns0()
	switch {
	case q.Opcode != dns.OpcodeQuery:
		reply.Rcode = dns.RcodeNotImplemented
	case len(q.Question) != 1 || countOPT(q) > 1:
		reply.Rcode = dns.RcodeFormatError
	case edns != nil && edns.Version() != 0:
		reply.Rcode = dns.RcodeBadVers
	case access != Nothing && zone.Contains(q.Question[0].Name):
		// Random, not counted: clients that ask for A and AAAA in turn would see every other rotation only.
		turn := rand.Uint32()
		s.mu.RLock()
		s.zone.Answer(reply, q.Question[0], turn)
		s.mu.RUnlock()
	case access != Everything || q.Question[0].Qtype == dns.TypeAXFR || q.Question[0].Qtype == dns.TypeIXFR:
		reply.Rcode = dns.RcodeRefused
	default:
		if forwarded := s.forwarder.forward(ctx, q, network, s.Upstreams()); forwarded != nil {
			return forwarded
		}
		reply.Rcode = dns.RcodeServerFailure
	}
	if edns != nil {
		reply.SetEdns0(udpSize, edns.Do())
	}
	return reply
}

func countOPT(q *dns.Msg) int {
	return lists.Count(q.Extra, func(record dns.RR) bool { return record.Header().Rrtype == dns.TypeOPT })
}
