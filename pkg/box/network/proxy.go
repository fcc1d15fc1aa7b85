package network

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A proxy forwards a published IPv6 port in user space, as docker-proxy does. NAT can neither
// reach an IPv4-only container from IPv6 nor take packets off ::1.
type proxy struct {
	to     atomic.Pointer[netip.AddrPort] // for new connections
	socket io.Closer
	ctx    context.Context // ends with the proxy
	cancel context.CancelFunc
}

const (
	udpIdle     = 90 * time.Second // until a client's flow is forgotten
	udpMaxFlows = 1024             // per port; datagrams of further clients are dropped
	maxDatagram = 1 << 16
	retryAccept = 100 * time.Millisecond // after an error, such as too many open files
	retryBind   = 10 * time.Millisecond
	bindTimeout = 5 * time.Second // for all ports of an update together
)

// startProxy waits until the deadline for a port that is in use. boxd has just closed its own
// socket there, but a child process that it has forked holds a copy until it calls exec.
func startProxy(c proxyConfig, deadline time.Time) (*proxy, error) {
	p := &proxy{}
	p.to.Store(&c.To)
	p.ctx, p.cancel = context.WithCancel(context.Background())
	listen := p.listenTCP
	if c.UDP {
		listen = p.listenUDP
	}
	err := listen(c.From)
	for ; errors.Is(err, unix.EADDRINUSE) && time.Now().Before(deadline); err = listen(c.From) {
		time.Sleep(retryBind)
	}
	if err != nil {
		p.cancel()
		return nil, fmt.Errorf("cannot publish port %s: %w", c.From, err)
	}
	return p, nil
}

// Close frees the port and ends all connections.
func (p *proxy) Close() error {
	p.cancel()
	return p.socket.Close()
}

func (p *proxy) listenTCP(at netip.AddrPort) error {
	l, err := net.ListenTCP("tcp6", net.TCPAddrFromAddrPort(at))
	if err != nil {
		return err
	}
	p.socket = l
	go func() {
		for p.ctx.Err() == nil {
			if client, err := l.AcceptTCP(); err != nil {
				time.Sleep(retryAccept)
			} else {
				go p.splice(client)
			}
		}
	}()
	return nil
}

func (p *proxy) splice(client *net.TCPConn) {
	defer func() { _ = client.Close() }()
	server, err := new(net.Dialer).DialTCP(p.ctx, "tcp", netip.AddrPort{}, *p.to.Load())
	if err != nil {
		return
	}
	abort := func() { _ = errors.Join(client.Close(), server.Close()) }
	defer abort()
	defer context.AfterFunc(p.ctx, abort)()
	pass := func(to, from *net.TCPConn) {
		if _, err := io.Copy(to, from); err != nil || to.CloseWrite() != nil {
			abort()
		}
	}
	var both sync.WaitGroup
	both.Go(func() { pass(server, client) })
	pass(client, server)
	both.Wait()
}

func (p *proxy) listenUDP(at netip.AddrPort) error {
	conn, err := net.ListenUDP("udp6", net.UDPAddrFromAddrPort(at))
	if err != nil {
		return err
	}
	// A reply must come from the address that the client sent to. The control message that
	// reports it on receipt also selects it when sending (RFC 3542, section 6).
	raw, err := conn.SyscallConn()
	if err == nil {
		failed := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1) })
		err = errors.Join(err, failed)
	}
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	p.socket = conn
	go func() {
		awaitDatagram(raw) // run has a buffer of 64 KiB, and most ports of a wide range are never used
		(&udpRelay{proxy: p, front: conn, flows: map[udpFlow]*net.UDPConn{}}).run()
	}()
	return nil
}

// awaitDatagram returns when a socket has something to read, or is closed.
func awaitDatagram(socket syscall.RawConn) {
	_ = socket.Read(func(fd uintptr) bool { // the next read has the same error
		_, _, err := unix.Recvfrom(int(fd), nil, unix.MSG_PEEK)
		return !errors.Is(err, unix.EAGAIN)
	})
}

// A udpRelay gives each client its own socket towards the container.
type udpRelay struct {
	*proxy
	front *net.UDPConn

	mu    sync.Mutex
	flows map[udpFlow]*net.UDPConn
}

type udpFlow struct {
	client  netip.AddrPort
	control string
}

func (r *udpRelay) run() {
	data, control := make([]byte, maxDatagram), make([]byte, unix.CmsgSpace(unix.SizeofInet6Pktinfo))
	for r.ctx.Err() == nil {
		n, controlSize, _, client, err := r.front.ReadMsgUDPAddrPort(data, control)
		if err != nil {
			continue
		}
		if back := r.socketOf(udpFlow{client, string(control[:controlSize])}); back != nil {
			_ = back.SetReadDeadline(time.Now().Add(udpIdle))
			_, _ = back.Write(data[:n]) // datagrams may be lost
		}
	}
}

func (r *udpRelay) socketOf(flow udpFlow) *net.UDPConn {
	r.mu.Lock()
	defer r.mu.Unlock()
	if back := r.flows[flow]; back != nil || len(r.flows) >= udpMaxFlows {
		return back
	}
	back, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(*r.to.Load()))
	if err != nil {
		return nil
	}
	r.flows[flow] = back
	go r.reply(flow, back)
	return back
}

func (r *udpRelay) reply(flow udpFlow, back *net.UDPConn) {
	defer context.AfterFunc(r.ctx, func() { _ = back.Close() })()
	for data, control := make([]byte, maxDatagram), []byte(flow.control); ; {
		n, err := back.Read(data)
		if err != nil {
			break
		}
		_ = back.SetReadDeadline(time.Now().Add(udpIdle))
		_, _, _ = r.front.WriteMsgUDPAddrPort(data[:n], control, flow.client)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.flows, flow)
	_ = back.Close()
}
