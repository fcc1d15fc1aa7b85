// Package ss holds the applets ss and netstat, which list open sockets. Each prints the
// columns of its model, iproute2 and net-tools, because scripts cut them out.
package ss

import (
	"errors"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

// A query says which sockets are asked for, and how to print them.
type query struct {
	call                          *cli.Call
	tcp, udp, unix                bool
	listening, all, ipv4, ipv6    bool
	numeric, processes, noHeading bool
	states                        uint32 // bits; 0: as listening and all say
	filter                        filter
	services                      map[string]string
	holders                       map[uint32][]netx.Holder
	links                         map[int]string
}

func (q *query) flags(o *cli.Options) {
	o.Flag(&q.tcp, 't', "tcp", "TCP sockets")
	o.Flag(&q.udp, 'u', "udp", "UDP sockets")
	o.Flag(&q.unix, 'x', "unix", "unix sockets")
	o.Flag(&q.listening, 'l', "listening", "only listening sockets")
	o.Flag(&q.all, 'a', "all", "listening and non-listening sockets")
	o.Flag(&q.numeric, 'n', "numeric", "print ports as numbers")
}

// Main is ss.
func Main(c *cli.Call) error {
	q := &query{call: c}
	var summary bool
	o := c.Options("[state STATE] [sport = :PORT] [dport = :PORT] [src ADDRESS] [dst ADDRESS]", "ss -tulpn\nss -tn state established dport = :443")
	q.flags(o)
	o.Flag(&q.processes, 'p', "processes", "show the owning process; other users' need root")
	o.Flag(&q.ipv4, '4', "ipv4", "only IPv4")
	o.Flag(&q.ipv6, '6', "ipv6", "only IPv6")
	o.Flag(&q.noHeading, 'H', "no-header", "omit the heading")
	o.Flag(&summary, 's', "summary", "print summary statistics")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if summary {
		return summarise(c.Out)
	}
	if err := q.readFilter(operands); err != nil {
		return err
	}
	sockets, err := q.read()
	if err != nil {
		return err
	}
	return q.print(sockets)
}

const (
	everything = 1<<13 - 1
	connected  = everything &^ (1<<netx.Listening | 1<<netx.Closed | 1<<netx.TimeWait | 1<<3 | 1<<12)
)

func (q *query) wantedStates() uint32 {
	switch {
	case q.states != 0:
		return q.states
	case q.all:
		return everything
	case q.listening:
		return 1<<netx.Listening | 1<<netx.Closed
	}
	return connected
}

// read asks the kernel, in the order in which ss prints.
func (q *query) read() ([]netx.Socket, error) {
	if !q.tcp && !q.udp && !q.unix {
		q.tcp, q.udp, q.unix = true, true, !q.ipv4 && !q.ipv6
	}
	states := q.wantedStates()
	var all []netx.Socket
	if q.unix {
		sockets, err := netx.UnixSockets(states)
		if err != nil {
			return nil, cli.Cannot("read", "the unix sockets", err)
		}
		for _, s := range sockets {
			// A stream that neither waits nor is connected has nothing to say with -l.
			if !q.listening || q.all || s.State == netx.Listening || s.Type == "u_dgr" {
				all = append(all, s)
			}
		}
	}
	for _, p := range []struct {
		wanted   bool
		protocol int
	}{{q.udp, unix.IPPROTO_UDP}, {q.tcp, unix.IPPROTO_TCP}} {
		for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
			if !p.wanted || q.ipv4 != q.ipv6 && q.ipv4 != (family == unix.AF_INET) {
				continue
			}
			sockets, err := netx.InternetSockets(p.protocol, family, states)
			if errors.Is(err, unix.ENOENT) { // a kernel without IPv6
				continue
			}
			if err != nil {
				return nil, cli.Cannot("read", "the sockets", err)
			}
			all = append(all, sockets...)
		}
	}
	if q.processes {
		q.holders = netx.Holders()
	}
	return slices.DeleteFunc(all, func(s netx.Socket) bool { return !q.filter.matches(s) }), nil
}

// address prints the two halves of an end: "127.0.0.1" and "8080".
func (q *query) address(s netx.Socket, local bool) (host, port string) {
	end := s.Remote
	if local {
		end = s.Local
	}
	host = end.Addr().String()
	if s.IPv6 {
		host = "[" + host + "]"
		if end.Addr().IsUnspecified() && !s.OnlyIPv6 {
			host = "*"
		}
	}
	if local && s.Interface != 0 {
		host += "%" + q.linkName(s.Interface)
	}
	if end.Port() == 0 {
		return host, "*"
	}
	return host, q.port(s.Type, end.Port())
}

func stateNames() map[string]uint32 {
	names := map[string]uint32{
		"all": everything, "connected": connected, "established": 1 << netx.Established, "listening": 1 << netx.Listening,
		"closed": 1 << netx.Closed, "synchronized": connected &^ (1 << 2), "bucket": 1<<netx.TimeWait | 1<<3,
	}
	for _, s := range netx.SocketStates() {
		names[strings.ToLower(s.Name)] |= 1 << s.Number
	}
	return names
}
