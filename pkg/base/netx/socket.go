package netx

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// A Socket is an open one, of TCP, UDP or the unix kind.
type Socket struct {
	Type                 string // "tcp", "udp", "u_str", "u_dgr", "u_seq"
	State                int    // of TCP's numbering, for all kinds; see SocketStates
	IPv6, OnlyIPv6       bool
	Local, Remote        netip.AddrPort
	Interface            int // that it is bound to, or 0
	Received, Unsent     uint32
	UID, Inode, PeerNode uint32
	Path                 string // of a unix socket; an abstract one begins with "@"

	cookie uint64 // the kernel's ID of an Internet socket
}

// The states that decide what a listing shows.
const (
	Established = 1
	TimeWait    = 6
	Closed      = 7 // also a UDP socket that is not connected
	Listening   = 10
)

// SocketStates are named as ss does.
func SocketStates() Names {
	return Names{
		{1, "ESTAB"}, {2, "SYN-SENT"}, {3, "SYN-RECV"}, {4, "FIN-WAIT-1"}, {5, "FIN-WAIT-2"}, {6, "TIME-WAIT"},
		{7, "UNCONN"}, {8, "CLOSE-WAIT"}, {9, "LAST-ACK"}, {10, "LISTEN"}, {11, "CLOSING"}, {12, "SYN-RECV"},
	}
}

// raw is a request or the fixed part of an answer.
type raw []byte

func (r raw) Len() int          { return len(r) }
func (r raw) Serialize() []byte { return r }

func diagnose(request raw, answerLen int) ([]Message, error) {
	for range 10 {
		question := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
		question.AddData(request)
		answers, err := question.Execute(unix.NETLINK_INET_DIAG, nl.SOCK_DIAG_BY_FAMILY)
		if errors.Is(err, nl.ErrDumpInterrupted) {
			continue
		}
		if err != nil {
			return nil, err
		}
		return split(answers, answerLen)
	}
	return nil, errBusy
}

// InternetSockets returns the sockets of unix.IPPROTO_TCP or IPPROTO_UDP in one family,
// AF_INET or AF_INET6, whose state is a bit of states. Layout: linux/inet_diag.h.
func InternetSockets(protocol, family int, states uint32) ([]Socket, error) {
	request := make(raw, 56)
	request[0], request[1] = byte(family), byte(protocol)
	binary.NativeEndian.PutUint32(request[4:], states)
	messages, err := diagnose(request, 72)
	if err != nil {
		return nil, err
	}
	var sockets []Socket
	for _, m := range messages {
		h := m.Header
		address := func(port, addr int) netip.AddrPort {
			length := 4
			if h[0] == unix.AF_INET6 {
				length = 16
			}
			ip, _ := netip.AddrFromSlice(h[addr : addr+length])
			return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(h[port:]))
		}
		number := func(at int) uint32 { return binary.NativeEndian.Uint32(h[at:]) }
		sockets = append(sockets, Socket{
			Type: map[int]string{unix.IPPROTO_TCP: "tcp", unix.IPPROTO_UDP: "udp"}[protocol], State: int(h[1]),
			IPv6: h[0] == unix.AF_INET6, OnlyIPv6: m.Attrs.Uint(netlink.INET_DIAG_SKV6ONLY) != 0,
			Local: address(4, 8), Remote: address(6, 24), Interface: int(number(40)),
			Received: number(56), Unsent: number(60), UID: number(64), Inode: number(68), cookie: binary.NativeEndian.Uint64(h[44:]),
		})
	}
	return sockets, nil
}

// UnixSockets returns those whose state is a bit of states. Layout: linux/unix_diag.h.
func UnixSockets(states uint32) ([]Socket, error) {
	const show = 1<<netlink.UNIX_DIAG_NAME | 1<<netlink.UNIX_DIAG_PEER | 1<<netlink.UNIX_DIAG_RQLEN
	request := make(raw, 24)
	request[0] = unix.AF_UNIX
	binary.NativeEndian.PutUint32(request[4:], states)
	binary.NativeEndian.PutUint32(request[12:], show)
	messages, err := diagnose(request, 16)
	if err != nil {
		return nil, err
	}
	var sockets []Socket
	for _, m := range messages {
		s := Socket{
			Type:  map[byte]string{unix.SOCK_STREAM: "u_str", unix.SOCK_DGRAM: "u_dgr", unix.SOCK_SEQPACKET: "u_seq"}[m.Header[1]],
			State: int(m.Header[2]), Inode: binary.NativeEndian.Uint32(m.Header[4:]),
			PeerNode: uint32(m.Attrs.Uint(netlink.UNIX_DIAG_PEER)),
		}
		if name := string(m.Attrs[netlink.UNIX_DIAG_NAME]); strings.HasPrefix(name, "\x00") {
			s.Path = "@" + strings.ReplaceAll(name[1:], "\x00", "@")
		} else {
			s.Path = strings.TrimRight(name, "\x00")
		}
		if queues := m.Attrs[netlink.UNIX_DIAG_RQLEN]; len(queues) >= 8 {
			s.Received, s.Unsent = binary.NativeEndian.Uint32(queues), binary.NativeEndian.Uint32(queues[4:])
		}
		sockets = append(sockets, s)
	}
	return sockets, nil
}
