package ping

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
)

// A Socket sends echo requests to one address.
type Socket struct {
	file    *os.File
	raw     syscall.RawConn
	target  unix.Sockaddr
	id      int // of our requests among those that a raw socket sees; -1: the kernel sorts them
	v6      bool
	payload []byte
}

// Options of a Socket. The zero value leaves all to the kernel.
type Options struct {
	Size   int        // bytes in a request, after the header of ICMP
	TTL    int        // 0: the kernel's
	Device string     // the link to send through
	From   netip.Addr // the address to send from
}

// Open makes a Socket. Where net.ipv4.ping_group_range allows no group of ours to ping,
// it needs CAP_NET_RAW.
func Open(target netip.Addr, o Options) (*Socket, error) {
	s := &Socket{id: -1, v6: target.Is6(), payload: make([]byte, o.Size)}
	for i := range s.payload {
		s.payload[i] = byte(i)
	}
	family, protocol := unix.AF_INET, unix.IPPROTO_ICMP
	if s.v6 {
		family, protocol = unix.AF_INET6, unix.IPPROTO_ICMPV6
	}
	const flags = unix.SOCK_CLOEXEC | unix.SOCK_NONBLOCK
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|flags, protocol)
	if err != nil {
		s.id = rand.IntN(1 << 16)
		fd, err = unix.Socket(family, unix.SOCK_RAW|flags, protocol)
	}
	if errors.Is(err, unix.EPERM) {
		return nil, fmt.Errorf("%w; sysctl net.ipv4.ping_group_range says which groups may", err)
	}
	if err != nil {
		return nil, err
	}
	s.file = os.NewFile(uintptr(fd), "icmp")
	if err := s.configure(fd, target, o); err != nil {
		s.file.Close()
		return nil, err
	}
	return s, nil
}

func (s *Socket) configure(fd int, target netip.Addr, o Options) (err error) {
	if s.raw, err = s.file.SyscallConn(); err != nil {
		return err
	}
	if s.target, err = sockaddr(target); err != nil {
		return err
	}
	level, ttl, options := unix.SOL_IP, unix.IP_TTL, []int{unix.IP_RECVERR, unix.IP_RECVTTL}
	if s.v6 {
		level, ttl, options = unix.SOL_IPV6, unix.IPV6_UNICAST_HOPS, []int{unix.IPV6_RECVERR, unix.IPV6_RECVHOPLIMIT}
	}
	for _, option := range options {
		if err := unix.SetsockoptInt(fd, level, option, 1); err != nil {
			return err
		}
	}
	if o.TTL > 0 {
		if err := unix.SetsockoptInt(fd, level, ttl, o.TTL); err != nil {
			return err
		}
	}
	if o.Device != "" {
		if err := unix.BindToDevice(fd, o.Device); err != nil {
			return err
		}
	}
	if !o.From.IsValid() {
		return nil
	}
	from, err := sockaddr(o.From)
	if err != nil {
		return err
	}
	return unix.Bind(fd, from)
}

func sockaddr(a netip.Addr) (unix.Sockaddr, error) {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4()}, nil
	}
	to := &unix.SockaddrInet6{Addr: a.As16()}
	if a.Zone() == "" {
		return to, nil
	}
	if number, err := strconv.ParseUint(a.Zone(), 10, 32); err == nil {
		to.ZoneId = uint32(number)
		return to, nil
	}
	link, err := net.InterfaceByName(a.Zone())
	if err != nil {
		return nil, unix.ENODEV
	}
	to.ZoneId = uint32(link.Index)
	return to, nil
}

// Ping follows the plan and gives each answer to show. It ends early, without an error,
// when ctx does, and closes the socket.
func (s *Socket) Ping(ctx context.Context, plan Plan, show func(Answer)) (Statistics, error) {
	ctx, cancel := context.WithCancel(ctx)
	answers, done := make(chan Answer), make(chan struct{})
	go func() {
		defer close(done)
		s.receive(ctx, answers)
	}()
	defer func() {
		cancel()
		s.file.Close()
		<-done
	}()
	return plan.run(ctx, s.send, answers, show)
}

func (s *Socket) send(seq uint16) error {
	message := icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: s.id & 0xffff, Seq: int(seq), Data: s.payload}}
	if s.v6 {
		message.Type = ipv6.ICMPTypeEchoRequest
	}
	packet, err := message.Marshal(nil)
	if err != nil {
		return err
	}
	for range 2 { // the first may only be told of what happened to an earlier request
		closed := s.raw.Write(func(fd uintptr) bool {
			err = unix.Sendto(int(fd), packet, 0, s.target)
			return !errors.Is(err, unix.EAGAIN)
		})
		if closed != nil || err == nil {
			return closed
		}
	}
	return err
}

// receive passes on what comes for our requests until the socket is closed.
func (s *Socket) receive(ctx context.Context, answers chan<- Answer) {
	packet, control := make([]byte, 1<<16), make([]byte, 512)
	for {
		var p received
		closed := s.raw.Read(func(fd uintptr) bool {
			for {
				for _, flags := range []int{unix.MSG_ERRQUEUE, 0} {
					n, oob, _, from, err := unix.Recvmsg(int(fd), packet, control, flags|unix.MSG_DONTWAIT)
					if err == nil {
						p = received{packet[:n], control[:oob], from, flags != 0}
						return true
					}
					if flags == 0 && errors.Is(err, unix.EAGAIN) {
						return false
					}
				}
			}
		})
		if closed != nil {
			return
		}
		a, ok := p.answer(s.v6, s.id)
		if !ok {
			continue
		}
		a.at = time.Now()
		select {
		case answers <- a:
		case <-ctx.Done():
			return
		}
	}
}
