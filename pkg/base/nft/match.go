package nft

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// A Match is expressions that end a rule unless the packet has some property. An empty one matches every packet.
type Match = []expr.Any

// Not negates the LAST comparison of a match, which must be that of Field.Is or Field.In. It leaves its argument as it is.
func Not(m Match) Match {
	last := len(m) - 1
	switch test := m[last].(type) {
	case *expr.Cmp:
		negated := *test
		negated.Op = expr.CmpOpNeq
		if test.Op == expr.CmpOpNeq {
			negated.Op = expr.CmpOpEq
		}
		return Field(m[:last]).then(&negated)
	case *expr.Lookup:
		negated := *test
		negated.Invert = !test.Invert
		return Field(m[:last]).then(&negated)
	}
	panic(fmt.Sprintf("cannot negate %T", m[last]))
}

// ArrivesThrough matches by name, so the interface need not exist yet.
func ArrivesThrough(device string) Match { return named(expr.MetaKeyIIFNAME, device) }

// LeavesThrough matches by name, so the interface need not exist yet.
func LeavesThrough(device string) Match { return named(expr.MetaKeyOIFNAME, device) }

func named(key expr.MetaKey, device string) Match {
	padded := make([]byte, unix.IFNAMSIZ)
	copy(padded, device)
	return Meta(key).Is(padded...)
}

// Family matches the packets of IPv6, or those of IPv4.
func Family(isIPv6 bool) Match {
	if isIPv6 {
		return Meta(expr.MetaKeyNFPROTO).Is(unix.NFPROTO_IPV6)
	}
	return Meta(expr.MetaKeyNFPROTO).Is(unix.NFPROTO_IPV4)
}

// From matches a sender in a table of the family inet.
func From(address netip.Addr) Match {
	return slices.Concat(Family(address.Is6()), Source(address.Is6()).Is(address.AsSlice()...))
}

// To matches a receiver in a table of the family inet.
func To(address netip.Addr) Match {
	return slices.Concat(Family(address.Is6()), Destination(address.Is6()).Is(address.AsSlice()...))
}

// FromNetwork is for a table of the network's family, or comes AFTER Family.
func FromNetwork(network netip.Prefix) Match { return Source(network.Addr().Is6()).within(network) }

// ToNetwork is for a table of the network's family, or comes AFTER Family.
func ToNetwork(network netip.Prefix) Match { return Destination(network.Addr().Is6()).within(network) }

// FromLocal matches the packets from one of the host's own addresses.
func FromLocal() Match {
	return Field{&expr.Fib{Register: Register, ResultADDRTYPE: true, FlagSADDR: true}}.Is(Word(unix.RTN_LOCAL)...)
}

// ToLocal matches the packets to one of the host's own addresses.
func ToLocal() Match {
	return Field{&expr.Fib{Register: Register, ResultADDRTYPE: true, FlagDADDR: true}}.Is(Word(unix.RTN_LOCAL)...)
}

// Protocol takes a number such as unix.IPPROTO_TCP. It looks past the extension headers of IPv6.
func Protocol(number byte) Match { return Meta(expr.MetaKeyL4PROTO).Is(number) }

// FromPort comes AFTER a match for TCP, UDP or SCTP.
func FromPort(number uint16) Match { return SourcePort().Is(Port(number)...) }

// ToPort comes AFTER a match for TCP, UDP or SCTP.
func ToPort(number uint16) Match { return DestinationPort().Is(Port(number)...) }

// ToService matches a port of UDP, or one of TCP.
func ToService(isUDP bool, number uint16) Match {
	if isUDP {
		return slices.Concat(Protocol(unix.IPPROTO_UDP), ToPort(number))
	}
	return slices.Concat(Protocol(unix.IPPROTO_TCP), ToPort(number))
}

// IsFirstSegment matches SYN without ACK. It comes AFTER a match for TCP.
func IsFirstSegment() Match { return TCPFlags().Masked(SYN | ACK).Is(SYN) }

// OpensTCP matches the first segment of a TCP connection.
func OpensTCP() Match { return slices.Concat(Protocol(unix.IPPROTO_TCP), IsFirstSegment()) }

// HasState matches if the packet has one of some bits, such as expr.CtStateBitNEW.
func HasState(bits uint32) Match { return Connection(expr.CtKeySTATE).HasAny(Word(bits)...) }

// Established also matches the ICMP errors about a known connection.
func Established() Match { return HasState(expr.CtStateBitESTABLISHED | expr.CtStateBitRELATED) }

// IsReply matches the packets to the side that has opened a connection.
func IsReply() Match {
	const reply = 1 // IP_CT_DIR_REPLY
	return Connection(expr.CtKeyDIRECTION).Is(reply)
}

// HasMark matches if the bits of a mask have a value in the packet's mark.
func HasMark(value, mask uint32) Match {
	return Meta(expr.MetaKeyMARK).Masked(Word(mask)...).Is(Word(value)...)
}
