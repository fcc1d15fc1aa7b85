package network

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// clamping lowers the MSS of containers' TCP connections to what their route takes. A container has
// the MTU of the default route, and a VPN has less. Path MTU discovery would find that out only
// after a loss, and only where ICMP arrives. The kernel never raises the MSS.
func (r ruler) clamping(w *wall) {
	// RFC 9293, sections 3.1 and 3.2.
	const flagsOffset, flagSYN, optionMSS = 13, 0x02, 2
	isSYN := []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_TCP}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: flagsOffset, Len: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{flagSYN}, Xor: []byte{0}},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: []byte{0}},
	}
	clamp := []expr.Any{
		&expr.Rt{Key: expr.RtTCPMSS, Register: 1}, // the lower one of both directions
		&expr.Byteorder{SourceRegister: 1, DestRegister: 1, Op: expr.ByteorderHton, Len: 2, Size: 2},
		&expr.Exthdr{SourceRegister: 1, Op: expr.ExthdrOpTcpopt, Type: optionMSS, Offset: 2, Len: 2},
	}
	handshakes := r.chain("clamp", "", nil, nil)
	for _, b := range w.bridges {
		r.rule(handshakes, iface(expr.MetaKeyIIFNAME, b.name, true), iface(expr.MetaKeyOIFNAME, b.name, false), clamp)
		r.rule(handshakes, iface(expr.MetaKeyIIFNAME, b.name, false), iface(expr.MetaKeyOIFNAME, b.name, true), clamp)
	}
	hook := r.chain("mss", nftables.ChainTypeFilter, nftables.ChainHookForward, nftables.ChainPriorityMangle)
	r.rule(hook, isSYN, []expr.Any{&expr.Verdict{Kind: expr.VerdictJump, Chain: handshakes.Name}})
}
