package confine

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

const register = unix.NFT_REG_1

// A match is a part of a rule.
type match = []expr.Any

// A writer adds to the transaction that replaces a table.
type writer struct {
	conn  *nftables.Conn
	table *nftables.Table
}

// replace writes a table of the family inet in one transaction. If fill is nil, it removes the table.
func replace(name string, fill func(writer), options ...nftables.ConnOption) error {
	conn, err := nftables.New(append(options, nftables.WithSockOptions(Roomy))...)
	if err != nil {
		return err
	}
	inet := conn.AddTable(&nftables.Table{Name: name, Family: nftables.TableFamilyINet}) // or there might be none to delete
	conn.DelTable(inet)
	if fill != nil {
		fill(writer{conn, conn.AddTable(inet)})
	}
	return conn.Flush()
}

// Roomy lets a transaction have thousands of rules: it is one message, and each rule is answered before
// any answer is read. The buffers take only what is in them.
func Roomy(conn *netlink.Conn) error {
	const size = 512 << 20
	return errors.Join(conn.SetWriteBuffer(size), conn.SetReadBuffer(size))
}

func (w writer) chain(name string) *nftables.Chain {
	return w.conn.AddChain(&nftables.Chain{Table: w.table, Name: name})
}

func (w writer) base(name string, hook *nftables.ChainHook, priority *nftables.ChainPriority) *nftables.Chain {
	return w.conn.AddChain(&nftables.Chain{Table: w.table, Name: name, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: priority})
}

func (w writer) rule(c *nftables.Chain, parts ...match) {
	w.conn.AddRule(&nftables.Rule{Table: w.table, Chain: c, Exprs: slices.Concat(parts...)})
}

// confine ends a chain so that only the exceptions pass. After a drop, an application would wait for minutes.
func (w writer) confine(c *nftables.Chain, exceptions []match) {
	for _, exception := range exceptions {
		w.rule(c, exception, verdict(expr.VerdictAccept))
	}
	w.rule(c, opensTCP(), reset()) // the kernel limits the rate of ICMP errors
	w.rule(c, match{&expr.Counter{}, &expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_PORT_UNREACH}})
}

func verdict(kind expr.VerdictKind) match { return match{&expr.Verdict{Kind: kind}} }

func goTo(c *nftables.Chain) match {
	return match{&expr.Verdict{Kind: expr.VerdictGoto, Chain: c.Name}}
}

func reset() match { return match{&expr.Counter{}, &expr.Reject{Type: unix.NFT_REJECT_TCP_RST}} }

func meta(key expr.MetaKey) expr.Any { return &expr.Meta{Key: key, Register: register} }

func equals(load expr.Any, value []byte) match {
	return match{load, &expr.Cmp{Op: expr.CmpOpEq, Register: register, Data: value}}
}

// hasBits matches if the bits of mask have a value.
func hasBits(load expr.Any, mask, value []byte) match {
	masked := &expr.Bitwise{SourceRegister: register, DestRegister: register, Len: uint32(len(mask)), Mask: mask, Xor: make([]byte, len(mask))}
	return append(match{load}, equals(masked, value)...)
}

// not negates a match that has one comparison.
func not(m match) match {
	m[len(m)-1].(*expr.Cmp).Op = expr.CmpOpNeq
	return m
}

func hasState(bits uint32) match {
	return not(hasBits(&expr.Ct{Key: expr.CtKeySTATE, Register: register}, binaryutil.NativeEndian.PutUint32(bits), make([]byte, 4)))
}

func device(key expr.MetaKey, name string) match {
	padded := make([]byte, unix.IFNAMSIZ)
	copy(padded, name)
	return equals(meta(key), padded)
}

func leavesThrough(name string) match { return device(expr.MetaKeyOIFNAME, name) }

func arrivesThrough(name string) match { return device(expr.MetaKeyIIFNAME, name) }

func isIn(cgroup Cgroup) match {
	ancestor := &expr.Socket{Key: expr.SocketKeyCgroupv2, Level: cgroup.level, Register: register}
	return equals(ancestor, binaryutil.NativeEndian.PutUint64(cgroup.inode))
}

func goesTo(address netip.Addr) match { return hasAddress(address, 16, 24) }

func comesFrom(address netip.Addr) match { return hasAddress(address, 12, 8) }

// hasAddress takes the offsets of RFC 791 and RFC 8200.
func hasAddress(address netip.Addr, offset4, offset6 uint32) match {
	family, offset := byte(unix.NFPROTO_IPV4), offset4
	if address.Is6() {
		family, offset = unix.NFPROTO_IPV6, offset6
	}
	field := &expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(address.BitLen() / 8)}
	return slices.Concat(equals(meta(expr.MetaKeyNFPROTO), []byte{family}), equals(field, address.AsSlice()))
}

// goesToType takes a type of address, such as unix.RTN_LOCAL.
func goesToType(kind uint32) match {
	return equals(&expr.Fib{Register: register, ResultADDRTYPE: true, FlagDADDR: true}, binaryutil.NativeEndian.PutUint32(kind))
}

func protocol(number byte) match { return equals(meta(expr.MetaKeyL4PROTO), []byte{number}) }

func transport(offset, size uint32) expr.Any {
	return &expr.Payload{DestRegister: register, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: size}
}

// toPort comes AFTER a match for TCP or UDP.
func toPort(number uint16) match {
	return equals(transport(2, 2), binaryutil.BigEndian.PutUint16(number))
}

// hasSYN matches the TCP segments with SYN and without ACK (RFC 9293, section 3.1).
func hasSYN() match {
	const flagsOffset, syn, ack = 13, 0x02, 0x10
	return hasBits(transport(flagsOffset, 1), []byte{syn | ack}, []byte{syn})
}

func opensTCP() match { return slices.Concat(protocol(unix.IPPROTO_TCP), hasSYN()) }
