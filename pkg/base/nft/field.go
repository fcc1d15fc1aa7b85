package nft

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Register holds the value that is compared. It has 16 bytes.
const Register = unix.NFT_REG_1

// A Field loads a property of a packet into Register. Its methods compare that.
type Field []expr.Any

// Meta is a property that no header has, such as an interface or the mark.
func Meta(key expr.MetaKey) Field { return Field{&expr.Meta{Key: key, Register: Register}} }

// Connection is a property that connection tracking knows.
func Connection(key expr.CtKey) Field { return Field{&expr.Ct{Key: key, Register: Register}} }

// Network is some bytes of the IP header.
func Network(offset, size uint32) Field { return payload(expr.PayloadBaseNetworkHeader, offset, size) }

// Transport is some bytes of the header that follows the IP header and its extensions.
func Transport(offset, size uint32) Field {
	return payload(expr.PayloadBaseTransportHeader, offset, size)
}

func payload(base expr.PayloadBase, offset, size uint32) Field {
	return Field{&expr.Payload{DestRegister: Register, Base: base, Offset: offset, Len: size}}
}

// Source is the sender's address (RFC 791, RFC 8200). In a table of the family inet, it comes AFTER Family.
func Source(isIPv6 bool) Field {
	if isIPv6 {
		return Network(8, net.IPv6len)
	}
	return Network(12, net.IPv4len)
}

// Destination is the receiver's address. In a table of the family inet, it comes AFTER Family.
func Destination(isIPv6 bool) Field {
	if isIPv6 {
		return Network(24, net.IPv6len)
	}
	return Network(16, net.IPv4len)
}

// SourcePort comes AFTER a match for TCP, UDP or SCTP.
func SourcePort() Field { return Transport(0, 2) }

// DestinationPort comes AFTER a match for TCP, UDP or SCTP.
func DestinationPort() Field { return Transport(2, 2) }

// ICMPType comes AFTER a match for ICMP or ICMPv6.
func ICMPType() Field { return Transport(0, 1) }

// The bits of TCPFlags (RFC 9293, section 3.1).
const (
	SYN = 0x02
	RST = 0x04
	PSH = 0x08
	ACK = 0x10
)

// TCPFlags comes AFTER a match for TCP.
func TCPFlags() Field { return Transport(13, 1) }

// Port encodes a port as packets have it.
func Port(number uint16) []byte { return binary.BigEndian.AppendUint16(nil, number) }

// Word encodes a value of Meta or Connection that has 32 bits.
func Word(value uint32) []byte { return binary.NativeEndian.AppendUint32(nil, value) }

func (f Field) then(next expr.Any) []expr.Any { return append(slices.Clip(f), next) }

// Masked clears the bits that a mask lacks.
func (f Field) Masked(mask ...byte) Field { return f.bitwise(mask, make([]byte, len(mask))) }

func (f Field) bitwise(mask, xor []byte) Field {
	return f.then(&expr.Bitwise{SourceRegister: Register, DestRegister: Register, Len: uint32(len(mask)), Mask: mask, Xor: xor})
}

// Is matches if the field begins with some bytes.
func (f Field) Is(value ...byte) Match {
	return f.then(&expr.Cmp{Op: expr.CmpOpEq, Register: Register, Data: value})
}

// HasAny matches if one of some bits is set.
func (f Field) HasAny(bits ...byte) Match {
	return Not(f.Masked(bits...).Is(make([]byte, len(bits))...))
}

// In matches the elements of a named set.
func (f Field) In(set string) Match {
	return f.then(&expr.Lookup{SourceRegister: Register, SetName: set})
}

// Between includes both ends, which are big-endian.
func (f Field) Between(first, last []byte) Match {
	return f.then(&expr.Range{Op: expr.CmpOpEq, Register: Register, FromData: first, ToData: last})
}

func (f Field) within(network netip.Prefix) Match {
	mask := net.CIDRMask(network.Bits(), network.Addr().BitLen())
	return f.Masked(mask...).Is(network.Masked().Addr().AsSlice()...)
}
