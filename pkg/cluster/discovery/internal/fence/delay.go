package fence

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// While a floating address has no server behind it, the node drops the SYNs that are sent to it. A
// client then repeats its SYN until the next holder is ready. A closed port would refuse it.

func (f *floating) table() *nftables.Table {
	return &nftables.Table{Family: nftables.TableFamilyINet, Name: "corebox-lock-" + f.lock.Name}
}

// delayConnections leaves established connections alone.
func (f *floating) delayConnections() {
	if len(f.lock.Addresses) == 0 {
		return
	}
	var conn nftables.Conn
	table := conn.AddTable(f.table())
	conn.FlushTable(table)
	chain := conn.AddChain(&nftables.Chain{
		Table: table, Name: "delay", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityRaw,
	})
	for _, address := range f.lock.Addresses {
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: dropSYN(address)})
	}
	f.complain("cannot delay new connections", conn.Flush())
}

func (f *floating) admitConnections() {
	if len(f.lock.Addresses) == 0 {
		return
	}
	var conn nftables.Conn
	conn.DelTable(conn.AddTable(f.table())) // which succeeds whether or not it exists
	f.complain("cannot admit new connections", conn.Flush())
}

// dropSYN is `ip daddr ADDRESS tcp flags syn / syn,ack drop`.
func dropSYN(address netip.Addr) []expr.Any {
	const (
		flagsOffset = 13
		syn, ack    = 0x02, 0x10
	)
	family, destinationOffset := byte(unix.NFPROTO_IPV4), uint32(16)
	if address.Is6() {
		family, destinationOffset = unix.NFPROTO_IPV6, 24
	}
	equals := func(data ...byte) expr.Any { return &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: data} }
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: 1}, equals(family),
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: destinationOffset, Len: uint32(address.BitLen() / 8)},
		equals(address.AsSlice()...),
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, equals(unix.IPPROTO_TCP),
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: flagsOffset, Len: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{syn | ack}, Xor: []byte{0}}, equals(syn),
		&expr.Verdict{Kind: expr.VerdictDrop},
	}
}
