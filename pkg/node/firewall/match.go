package firewall

import (
	"net"
	"net/netip"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
)

// A match is expressions that end a rule unless the packet has some property.
type match []expr.Any

// register holds the value that is compared. It has 16 bytes.
const register = unix.NFT_REG_1

// containerGroup is the link group that pkg/box/network gives the bridges that it creates. Their
// names would not do: users choose some, and a host's own bridge may be called br-lan.
const containerGroup = 0x626f78

func equals(value []byte) expr.Any {
	return &expr.Cmp{Op: expr.CmpOpEq, Register: register, Data: value}
}

func masked(mask []byte) expr.Any {
	return &expr.Bitwise{SourceRegister: register, DestRegister: register, Len: uint32(len(mask)), Mask: mask, Xor: make([]byte, len(mask))}
}

func in(set string) expr.Any { return &expr.Lookup{SourceRegister: register, SetName: set} }

func meta(key expr.MetaKey) expr.Any { return &expr.Meta{Key: key, Register: register} }

func payload(base expr.PayloadBase, offset, size uint32) expr.Any {
	return &expr.Payload{DestRegister: register, Base: base, Offset: offset, Len: size}
}

// established also matches the ICMP errors about a known connection.
func established() match {
	states := binaryutil.NativeEndian.PutUint32(expr.CtStateBitESTABLISHED | expr.CtStateBitRELATED)
	return match{
		&expr.Ct{Key: expr.CtKeySTATE, Register: register},
		masked(states),
		&expr.Cmp{Op: expr.CmpOpNeq, Register: register, Data: make([]byte, len(states))},
	}
}

// toLocalAddress with CmpOpEq is the test by which boxd translates published ports.
func toLocalAddress(op expr.CmpOp) match {
	return match{
		&expr.Fib{Register: register, ResultADDRTYPE: true, FlagDADDR: true},
		&expr.Cmp{Op: op, Register: register, Data: binaryutil.NativeEndian.PutUint32(unix.RTN_LOCAL)},
	}
}

// onInterface matches by name, so the interface need not exist yet.
func onInterface(pattern string) match {
	if prefix, isPattern := strings.CutSuffix(pattern, "*"); isPattern {
		return match{meta(expr.MetaKeyIIFNAME), equals([]byte(prefix))}
	}
	name := make([]byte, unix.IFNAMSIZ)
	copy(name, pattern)
	return match{meta(expr.MetaKeyIIFNAME), equals(name)}
}

func fromContainerBridge() match {
	return match{meta(expr.MetaKeyIIFGROUP), equals(binaryutil.NativeEndian.PutUint32(containerGroup))}
}

// protocol looks past the extension headers of IPv6.
func protocol(p rules.Protocol) match {
	return match{meta(expr.MetaKeyL4PROTO), equals([]byte{byte(p)})}
}

func icmpTypeIn(set string) match {
	return match{payload(expr.PayloadBaseTransportHeader, 0, 1), in(set)}
}

// The headers of TCP, UDP and SCTP all begin with these.
func sourcePort() expr.Any      { return payload(expr.PayloadBaseTransportHeader, 0, 2) }
func destinationPort() expr.Any { return payload(expr.PayloadBaseTransportHeader, 2, 2) }

func fromPort(port uint16) match {
	return match{sourcePort(), equals(binaryutil.BigEndian.PutUint16(port))}
}

func toPort(port uint16) match {
	return match{destinationPort(), equals(binaryutil.BigEndian.PutUint16(port))}
}

func toPortIn(set string) match { return match{destinationPort(), in(set)} }

// A family is IPv4 or IPv6. A match on an address must follow its is.
type family byte

const (
	ipv4 family = unix.NFPROTO_IPV4
	ipv6 family = unix.NFPROTO_IPV6
)

// A header describes a family's packets (RFC 791, RFC 8200).
type header struct {
	name                string
	address             nftables.SetDatatype
	source, destination uint32 // offsets
}

func (f family) header() header {
	if f == ipv4 {
		return header{name: "ipv4", address: nftables.TypeIPAddr, source: 12, destination: 16}
	}
	return header{name: "ipv6", address: nftables.TypeIP6Addr, source: 8, destination: 24}
}

func (f family) has(address netip.Addr) bool { return address.Is4() == (f == ipv4) }

func (f family) is() match { return match{meta(expr.MetaKeyNFPROTO), equals([]byte{byte(f)})} }

func (f family) fromSet(set string) match {
	h := f.header()
	return match{payload(expr.PayloadBaseNetworkHeader, h.source, h.address.Bytes), in(set)}
}

func (f family) to(network netip.Prefix) match {
	h := f.header()
	return match{payload(expr.PayloadBaseNetworkHeader, h.destination, h.address.Bytes), masked(maskOf(network)), equals(network.Addr().AsSlice())}
}

func maskOf(network netip.Prefix) []byte {
	return net.CIDRMask(network.Bits(), network.Addr().BitLen())
}
