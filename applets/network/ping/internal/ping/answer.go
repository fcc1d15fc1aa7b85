package ping

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
)

// received is what recvmsg gave: a message, or one of our own that came back in error.
type received struct {
	packet, control []byte
	from            unix.Sockaddr
	failed          bool
}

// answer reads the message. It is not ok when it is none to a request with this id; any id
// will do for -1.
func (r received) answer(v6 bool, id int) (a Answer, ok bool) {
	packet := r.packet
	if !v6 && !r.failed && id >= 0 { // a raw socket gives the header of IPv4 too
		if len(packet) < ipv4.HeaderLen || len(packet) < int(packet[0]&15)*4 {
			return a, false
		}
		packet = packet[int(packet[0]&15)*4:]
	}
	protocol, echo := unix.IPPROTO_ICMP, icmp.Type(ipv4.ICMPTypeEchoReply)
	if v6 {
		protocol, echo = unix.IPPROTO_ICMPV6, ipv6.ICMPTypeEchoReply
	}
	if r.failed {
		echo = ipv4.ICMPTypeEcho
		if v6 {
			echo = ipv6.ICMPTypeEchoRequest
		}
	}
	message, err := icmp.ParseMessage(protocol, packet)
	if err != nil || message.Type != echo {
		return a, false
	}
	body, ok := message.Body.(*icmp.Echo)
	if !ok || id >= 0 && body.ID != id {
		return a, false
	}
	a = Answer{From: text(r.from), Seq: uint16(body.Seq), Size: len(packet)}
	messages, err := unix.ParseSocketControlMessage(r.control)
	if err != nil {
		return a, false
	}
	for _, m := range messages {
		switch [2]int32{m.Header.Level, m.Header.Type} {
		case [2]int32{unix.SOL_IP, unix.IP_TTL}, [2]int32{unix.SOL_IPV6, unix.IPV6_HOPLIMIT}:
			if len(m.Data) >= 4 {
				a.TTL = int(binary.NativeEndian.Uint32(m.Data))
			}
		case [2]int32{unix.SOL_IP, unix.IP_RECVERR}, [2]int32{unix.SOL_IPV6, unix.IPV6_RECVERR}:
			a.From, a.Err = failure(m.Data)
		}
	}
	return a, r.failed == (a.Err != "")
}

func text(from unix.Sockaddr) string {
	switch from := from.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrFrom4(from.Addr).String()
	case *unix.SockaddrInet6:
		addr := netip.AddrFrom16(from.Addr)
		if link, err := net.InterfaceByIndex(int(from.ZoneId)); err == nil {
			addr = addr.WithZone(link.Name)
		}
		return addr.String()
	}
	return ""
}

// failure reads a struct sock_extended_err and the address behind it: who says so, and what.
func failure(b []byte) (from, why string) {
	const size = 16
	if len(b) < size {
		return "", ""
	}
	errno := unix.Errno(binary.NativeEndian.Uint32(b))
	origin, kind, code, info := b[4], int(b[5]), int(b[6]), binary.NativeEndian.Uint32(b[8:])
	offender := b[size:]
	switch {
	case origin == unix.SO_EE_ORIGIN_ICMP && len(offender) >= 8:
		from = netip.AddrFrom4([4]byte(offender[4:8])).String()
	case origin == unix.SO_EE_ORIGIN_ICMP6 && len(offender) >= 24:
		from = netip.AddrFrom16([16]byte(offender[8:24])).String()
	}
	switch {
	case errno == unix.EMSGSIZE:
		return from, fmt.Sprintf("Packet too big: mtu=%d", info)
	case origin == unix.SO_EE_ORIGIN_ICMP && kind == int(ipv4.ICMPTypeDestinationUnreachable):
		return from, unreachable(code, "Destination Net Unreachable", "Destination Host Unreachable", "Destination Protocol Unreachable",
			"Destination Port Unreachable", "", "Source Route Failed", "Destination Net Unknown", "Destination Host Unknown", "Source Host Isolated",
			"Destination Net Prohibited", "Destination Host Prohibited", "", "", "Packet filtered")
	case origin == unix.SO_EE_ORIGIN_ICMP && kind == int(ipv4.ICMPTypeTimeExceeded) && code == 0:
		return from, "Time to live exceeded"
	case origin == unix.SO_EE_ORIGIN_ICMP6 && kind == int(ipv6.ICMPTypeDestinationUnreachable):
		return from, "Destination unreachable: " + unreachable(code, "No route", "Administratively prohibited", "Beyond scope of source address",
			"Address unreachable", "Port unreachable")
	case origin == unix.SO_EE_ORIGIN_ICMP6 && kind == int(ipv6.ICMPTypeTimeExceeded) && code == 0:
		return from, "Time exceeded: Hop limit"
	}
	return from, fmt.Sprintf("Error: %v (ICMP type %d, code %d)", errno, kind, code)
}

func unreachable(code int, names ...string) string {
	if code < len(names) && names[code] != "" {
		return names[code]
	}
	return fmt.Sprintf("Destination Unreachable, Bad Code: %d", code)
}
