package nft

import (
	"net/netip"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// An Action is expressions that change a packet, or decide its fate.
type Action = []expr.Any

// Accept ends the base chain. Those of other tables may still drop the packet.
func Accept() Action { return Action{&expr.Verdict{Kind: expr.VerdictAccept}} }

// Drop discards the packet without a response.
func Drop() Action { return Action{&expr.Verdict{Kind: expr.VerdictDrop}} }

// Return goes on after the last Jump.
func Return() Action { return Action{&expr.Verdict{Kind: expr.VerdictReturn}} }

// Jump goes on in a chain, and afterwards at the next rule.
func Jump(chain string) Action { return Action{&expr.Verdict{Kind: expr.VerdictJump, Chain: chain}} }

// Goto goes on in a chain, and does not come back.
func Goto(chain string) Action { return Action{&expr.Verdict{Kind: expr.VerdictGoto, Chain: chain}} }

// SetMark gives the bits of a mask a value in the packet's mark, and keeps the other bits.
func SetMark(value, mask uint32) Action {
	store := &expr.Meta{Key: expr.MetaKeyMARK, Register: Register, SourceRegister: true}
	return Meta(expr.MetaKeyMARK).bitwise(Word(^mask), Word(value)).then(store)
}

// SNAT gives a connection another source address.
func SNAT(address netip.Addr) Action { return translate(expr.NATTypeSourceNAT, address, 0) }

// DNAT gives a connection another destination. With the port 0 it keeps its own.
func DNAT(address netip.Addr, port uint16) Action {
	return translate(expr.NATTypeDestNAT, address, port)
}

func translate(kind expr.NATType, address netip.Addr, port uint16) Action {
	nat := &expr.NAT{Type: kind, Family: unix.NFPROTO_IPV4, RegAddrMin: Register}
	if address.Is6() {
		nat.Family = unix.NFPROTO_IPV6
	}
	action := Action{&expr.Immediate{Register: Register, Data: address.AsSlice()}}
	if port != 0 {
		nat.RegProtoMin = unix.NFT_REG_2
		action = append(action, &expr.Immediate{Register: unix.NFT_REG_2, Data: Port(port)})
	}
	return append(action, nat)
}
