package network

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/nft"
)

// clamping lowers the MSS of containers' TCP connections to what their route takes. A container has
// the MTU of the default route, and a VPN has less. Path MTU discovery would find that out only
// after a loss, and only where ICMP arrives. The kernel never raises the MSS.
func (r ruler) clamping(w *wall) {
	const optionMSS = 2 // RFC 9293, section 3.2
	clamp := nft.Action{
		&expr.Rt{Key: expr.RtTCPMSS, Register: nft.Register}, // the lower one of both directions
		&expr.Byteorder{SourceRegister: nft.Register, DestRegister: nft.Register, Op: expr.ByteorderHton, Len: 2, Size: 2},
		&expr.Exthdr{SourceRegister: nft.Register, Op: expr.ExthdrOpTcpopt, Type: optionMSS, Offset: 2, Len: 2},
	}
	handshakes := r.Chain("clamp")
	for _, b := range w.bridges {
		r.Rule(handshakes, nft.ArrivesThrough(b.name), nft.Not(nft.LeavesThrough(b.name)), clamp)
		r.Rule(handshakes, nft.Not(nft.ArrivesThrough(b.name)), nft.LeavesThrough(b.name), clamp)
	}
	hook := r.Filter("mss", nftables.ChainHookForward, nftables.ChainPriorityMangle)
	r.Rule(hook, nft.Protocol(unix.IPPROTO_TCP), nft.TCPFlags().HasAny(nft.SYN), nft.Jump(handshakes.Name))
}
