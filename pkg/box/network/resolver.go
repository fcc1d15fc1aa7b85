package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/nft"
	"github.com/corebox-os/corebox/pkg/base/thread"
)

// Resolver is where a container on a network of its own finds the others by name.
const Resolver = "127.0.0.11"

// NodeResolver is the local address at which a node of a cluster serves clusterZone.
const NodeResolver = "198.19.53.53"

const clusterZone = "corebox."

// maxPending is how many queries of one container may wait for an upstream server.
const maxPending = 1024

// A resolver is the name server of one container: two sockets in its network namespace.
type resolver struct {
	namespace *os.File
	upstream  []netip.Addr // asked for other names; none for the machine's servers
	servers   []*dns.Server
	pending   chan struct{}
	ctx       context.Context // ends with it
	cancel    context.CancelFunc
}

// close waits for the answers that are under way. r may be nil.
func (r *resolver) close() {
	if r == nil {
		return
	}
	r.cancel()
	for _, server := range r.servers {
		server.Shutdown() // fails when it has ended by itself, which it has logged
	}
	r.namespace.Close()
}

// Serve answers a container's questions for names: those of other containers, and all else by
// asking upstream or, without any, the machine's own name servers. It does nothing the second time.
func (n *Networks) Serve(id, namespace string, upstream []netip.Addr) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.members[id]
	if m == nil || m.dns != nil {
		return nil
	}
	upstream = slices.DeleteFunc(slices.Clone(upstream), func(a netip.Addr) bool { return a.String() == Resolver })
	m.dns = &dnsConfig{Namespace: namespace, Upstream: upstream, Redirect: n.walled}
	err := n.sync(id)
	if err != nil {
		m.dns = nil
	}
	return err
}

func (s *service) startResolver(id string, c *dnsConfig) (*resolver, error) {
	file, err := os.Open(c.Namespace)
	if err != nil {
		return nil, err
	}
	r := &resolver{namespace: file, upstream: c.Upstream, pending: make(chan struct{}, maxPending)}
	if err := r.listen(c.Redirect); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot start the container's DNS server: %w", err), file.Close())
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	for _, server := range r.servers {
		server.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) { w.WriteMsg(s.answer(id, r, q, w.LocalAddr().Network())) })
		started := make(chan struct{})
		server.NotifyStartedFunc = func() { close(started) }
		go func() {
			if err := server.ActivateAndServe(); err != nil {
				s.log.WithError(err).WithField("container", id).Warn("the container's DNS server failed")
			}
		}()
		<-started // or Shutdown would not find it
	}
	return r, nil
}

// inside calls do in the container's network namespace. Sockets stay where they were made.
func (r *resolver) inside(do func() error) error { return inNamespace(int(r.namespace.Fd()), do) }

// inNamespace calls do in a thread that has entered a network namespace.
func inNamespace(fd int, do func() error) error {
	return thread.Run(func() error {
		if err := unix.Setns(fd, unix.CLONE_NEWNET); err != nil {
			return err
		}
		return do()
	})
}

// listen opens the sockets. Where there may be firewall rules, these lead port 53 to them: so a
// container can be a name server itself.
func (r *resolver) listen(walled bool) error {
	if !walled {
		_, err := r.open(dnsPorts{53, 53})
		return err
	}
	conn, err := nft.Inside(r.namespace)
	if err != nil {
		return err
	}
	earlier := earlierDNSPorts(conn)
	ports, err := r.open(earlier)
	if err != nil { // a program of the container has taken one
		ports, err = r.open(dnsPorts{})
	}
	if err != nil {
		return err
	}
	if err := redirectDNS(conn, ports, earlier); err != nil {
		return errors.Join(err, r.servers[0].PacketConn.Close(), r.servers[1].Listener.Close())
	}
	return nil
}

func (r *resolver) open(wanted dnsPorts) (got dnsPorts, err error) {
	err = r.inside(func() error {
		packets, err := net.ListenPacket("udp4", fmt.Sprint(Resolver, ":", wanted.udp))
		if err != nil {
			return err
		}
		stream, err := net.Listen("tcp4", fmt.Sprint(Resolver, ":", wanted.tcp))
		if err != nil {
			return errors.Join(err, packets.Close())
		}
		got = dnsPorts{packets.LocalAddr().(*net.UDPAddr).AddrPort().Port(), stream.Addr().(*net.TCPAddr).AddrPort().Port()}
		// For UDP, the timeout only wakes the server, by default every two seconds.
		r.servers = []*dns.Server{{PacketConn: packets, ReadTimeout: 24 * time.Hour}, {Listener: timedListener{stream, patience}}}
		return nil
	})
	return got, err
}

// patience is how long one name server may take.
const patience = 2 * time.Second

// forward asks other name servers, one after another; nil when none answers. A container's own
// are asked from inside. A confined one does not get to the machine's: questions can carry data
// out (CVE-2024-29018).
func (r *resolver) forward(q *dns.Msg, protocol string, confined bool) *dns.Msg {
	select {
	case r.pending <- struct{}{}:
		defer func() { <-r.pending }()
	default:
		return nil
	}
	var machine []string
	if config, err := dns.ClientConfigFromFile("/etc/resolv.conf"); err == nil {
		machine = config.Servers
	}
	servers, own := r.choose(q.Question[0].Name, machine, confined)
	ctx, cancel := context.WithTimeout(r.ctx, 2*patience)
	defer cancel()
	return firstAnswer(servers, func(server string) (*dns.Msg, error) {
		return r.ask(ctx, q, protocol, net.JoinHostPort(server, "53"), own)
	})
}

// firstAnswer passes over servers that fail or refuse, as the container's own resolver would.
// If all do, it returns the last response, or nil.
func firstAnswer(servers []string, ask func(server string) (*dns.Msg, error)) (last *dns.Msg) {
	for _, server := range servers {
		answer, err := ask(server)
		if err != nil {
			continue
		}
		answer.Compress = true // or it may not fit into the packet that it came in
		if last = answer; answer.Rcode != dns.RcodeServerFailure && answer.Rcode != dns.RcodeRefused {
			break
		}
	}
	return last
}

// choose returns the servers for a name, and whether they are the container's own.
func (r *resolver) choose(name string, machine []string, confined bool) (servers []string, own bool) {
	switch {
	case dns.IsSubDomain(clusterZone, name) && slices.Contains(machine, NodeResolver): // which never forwards that zone
		return []string{NodeResolver}, false
	case len(r.upstream) == 0 && !confined:
		return machine, false
	}
	for _, server := range r.upstream {
		servers = append(servers, server.String())
	}
	return servers, true
}

func (r *resolver) ask(ctx context.Context, q *dns.Msg, protocol, server string, own bool) (answer *dns.Msg, err error) {
	client := &dns.Client{Net: protocol, Timeout: patience}
	var conn *dns.Conn
	dial := func() (err error) { conn, err = client.DialContext(ctx, server); return err }
	if own {
		err = r.inside(dial)
	} else {
		err = dial()
	}
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	answer, _, err = client.ExchangeWithConnContext(ctx, q, conn)
	return answer, err
}
