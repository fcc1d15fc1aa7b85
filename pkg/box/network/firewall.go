package network

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/box/hostport"
)

// table is what the engine's rules stand in, one for IPv4 and one for IPv6. Nobody else's
// rules are touched, except for the forwarding policy: see policy.go.
const table = "corebox-box"

// A wall is what the rules are made of. All rules are made anew at every change, in one
// transaction, so that none is ever left over.
type wall struct {
	bridges []bridge
	ports   []forward
	nodes   []netip.Addr // that may connect to the private ones
	detours map[detour]bool
	sites   []uint16 // the private ports that are only for the nodes themselves

	hairpins []hairpin
	openings []opening
	mark     Mark // of packets that may reach any container

	blocked    families // no routing between other interfaces
	wasBlocked families // by the rules that these replace
	policy     families // boxd has set the policy that blocks it; apply updates this
	switches   []string // other bridges, whose own traffic passes
}

type bridge struct {
	name     string
	subnets  []netip.Prefix
	internal bool // no way out and none in
	isolated bool // containers do not see each other
	foreign  bool // the host's own, which may have other hosts on it

	mode4, mode6 gatewayMode

	unmasked bool         // packets leave with the containers' own addresses
	sources  []netip.Addr // or with these, in place of the outgoing interface's
}

// A forward leads a port of the machine to one of a container.
type forward struct {
	udp  bool
	host netip.AddrPort // an unspecified address is any of the machine's
	to   netip.AddrPort
}

// apply replaces the rules.
func (w *wall) apply() error {
	conn, err := nftables.New(nftables.WithSockOptions(confine.Roomy))
	if err != nil {
		return fmt.Errorf("cannot connect to nftables: %w", err)
	}
	for _, family := range []nftables.TableFamily{nftables.TableFamilyIPv4, nftables.TableFamilyIPv6} {
		r := newRuler(conn, family)
		r.guarding()
		r.isolating(w)
		r.clamping(w)
		r.forwarding(w)
		r.incoming(w)
		r.outgoing(w)
		if err := r.policing(w); err != nil {
			return err
		}
	}
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("cannot update the nftables rules: %w", err)
	}
	return nil
}

// A ruler writes the rules of one family.
type ruler struct {
	conn  *nftables.Conn
	table *nftables.Table
	v6    bool
}

// newRuler begins with an empty table.
func newRuler(conn *nftables.Conn, family nftables.TableFamily) ruler {
	t := &nftables.Table{Name: table, Family: family}
	conn.AddTable(t) // or there might be none to delete
	conn.DelTable(t)
	conn.AddTable(t)
	return ruler{conn, t, family == nftables.TableFamilyIPv6}
}

func (r ruler) chain(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority *nftables.ChainPriority) *nftables.Chain {
	return r.conn.AddChain(&nftables.Chain{Name: name, Table: r.table, Type: kind, Hooknum: hook, Priority: priority})
}

func (r ruler) rule(c *nftables.Chain, parts ...[]expr.Any) {
	var all []expr.Any
	for _, part := range parts {
		all = append(all, part...)
	}
	r.conn.AddRule(&nftables.Rule{Table: r.table, Chain: c, Exprs: all})
}

// guarding keeps 127.0.0.0/8 to this machine. The kernel would, but a published port changes a
// neighbour's packet before it looks, and on our bridges it is told not to (CVE-2020-8558).
func (r ruler) guarding() {
	if r.v6 {
		return
	}
	c := r.chain("guard", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, nftables.ChainPriorityRaw)
	r.rule(c, r.address(offsetTo(false), loopback(), true), iface(expr.MetaKeyIIFNAME, "lo", false), verdict(expr.VerdictDrop))
	r.rule(c, r.address(offsetFrom(false), loopback(), true), iface(expr.MetaKeyIIFNAME, "lo", false), verdict(expr.VerdictDrop))
}

// isolating keeps the containers of an isolated network from the host, which would accept packets to
// its other addresses.
func (r ruler) isolating(w *wall) {
	var c *nftables.Chain
	for _, b := range w.bridges {
		if b.mode(r.v6) != modeIsolated {
			continue
		}
		if c == nil {
			c = r.chain("input", nftables.ChainTypeFilter, nftables.ChainHookInput, nftables.ChainPriorityFilter)
		}
		r.rule(c, iface(expr.MetaKeyIIFNAME, b.name, true), verdict(expr.VerdictDrop))
	}
}

func loopback() netip.Prefix { return netip.PrefixFrom(netip.AddrFrom4([4]byte{127}), 8) }

// forwarding says who may talk to containers through this machine: who has been asked by
// one, who comes through a published port, and neighbours.
func (r ruler) forwarding(w *wall) {
	c := r.chain("forward", nftables.ChainTypeFilter, nftables.ChainHookForward, nftables.ChainPriorityFilter)
	r.rule(c, state(expr.CtStateBitESTABLISHED|expr.CtStateBitRELATED), verdict(expr.VerdictAccept))
	for _, b := range w.bridges {
		if b.internal {
			r.rule(c, iface(expr.MetaKeyIIFNAME, b.name, true), iface(expr.MetaKeyOIFNAME, b.name, false), verdict(expr.VerdictDrop))
		}
	}
	r.rule(c, natted(), verdict(expr.VerdictAccept))
	for _, o := range w.openings {
		r.opening(c, o)
	}
	for _, b := range w.bridges {
		if b.isolated {
			r.rule(c, iface(expr.MetaKeyIIFNAME, b.name, true), iface(expr.MetaKeyOIFNAME, b.name, true), verdict(expr.VerdictDrop))
		}
		r.rule(c, iface(expr.MetaKeyIIFNAME, b.name, true), iface(expr.MetaKeyOIFNAME, b.name, true), verdict(expr.VerdictAccept))
		r.admitting(c, b, w.mark)
	}
	for _, b := range w.bridges {
		r.rule(c, iface(expr.MetaKeyOIFNAME, b.name, true), verdict(expr.VerdictDrop))
	}
}

// incoming leads published ports to their containers, also for who asks from this machine.
func (r ruler) incoming(w *wall) {
	ports := r.chain("ports", "", nil, nil)
	if r.v6 { // such packets cannot be routed to a container, so the proxy takes them
		r.rule(ports, r.address(offsetTo(true), netip.PrefixFrom(netip.IPv6Loopback(), 128), true), verdict(expr.VerdictReturn))
		r.rule(ports, r.address(offsetFrom(true), netip.MustParsePrefix("fe80::/10"), true), verdict(expr.VerdictReturn))
	}
	takesDNS := func(f forward) bool { // a container's own resolver is the one forward that is meant for such an address
		return f.host.Port() == hostport.DNS && !slices.Contains(hostport.Resolvers(), f.host.Addr())
	}
	if !r.v6 && slices.ContainsFunc(w.ports, takesDNS) { // the node's resolvers keep their own
		for _, resolver := range hostport.Resolvers() {
			r.rule(ports, r.address(offsetTo(false), netip.PrefixFrom(resolver, 32), true), verdict(expr.VerdictReturn))
		}
	}
	r.marking(ports, w)
	for _, f := range w.ports {
		if f.to.Addr().Is6() != r.v6 || f.host.Addr().Is6() != r.v6 {
			continue
		}
		r.rule(ports, r.destination(f), r.dnat(f.to))
	}
	r.leadingNodes(ports, w)
	for _, hook := range []struct {
		name string
		at   *nftables.ChainHook
	}{{"prerouting", nftables.ChainHookPrerouting}, {"output", nftables.ChainHookOutput}} {
		c := r.chain(hook.name, nftables.ChainTypeNAT, hook.at, nftables.ChainPriorityNATDest)
		if hook.at == nftables.ChainHookPrerouting {
			r.detouring(c, w)
		}
		r.rule(c, toThisMachine(), []expr.Any{&expr.Verdict{Kind: expr.VerdictJump, Chain: "ports"}})
	}
}

// destination matches packets to the host's side of a forward.
func (r ruler) destination(f forward) (match []expr.Any) {
	if host := f.host.Addr(); !host.IsUnspecified() {
		match = r.address(offsetTo(r.v6), netip.PrefixFrom(host, host.BitLen()), true)
	}
	return append(match, port(f.udp, f.host.Port())...)
}

// outgoing gives packets of containers the machine's address when they leave their bridge,
// and those that come back to it through a published port.
func (r ruler) outgoing(w *wall) {
	c := r.chain("postrouting", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource)
	masquerade := []expr.Any{&expr.Masq{}}
	if len(w.hairpins) > 0 {
		r.rule(c, marked(), natted(), masquerade)
	}
	for _, b := range w.bridges {
		for _, subnet := range b.subnets {
			if subnet.Addr().Is6() != r.v6 {
				continue
			}
			from := r.address(offsetFrom(r.v6), subnet, true)
			if !b.internal && !b.unmasked && b.mode(r.v6) != modeRouted {
				r.rule(c, from, iface(expr.MetaKeyOIFNAME, b.name, false), r.snat(b.sources))
			}
			r.rule(c, from, iface(expr.MetaKeyOIFNAME, b.name, true), natted(), masquerade)
		}
		if !r.v6 {
			r.rule(c, r.address(offsetFrom(false), loopback(), true), iface(expr.MetaKeyOIFNAME, b.name, true), masquerade)
		}
	}
}

func verdict(kind expr.VerdictKind) []expr.Any { return []expr.Any{&expr.Verdict{Kind: kind}} }

func state(bits uint32) []expr.Any {
	return []expr.Any{
		&expr.Ct{Key: expr.CtKeySTATE, Register: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: binaryutil.NativeEndian.PutUint32(bits), Xor: make([]byte, 4)},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: make([]byte, 4)},
	}
}

// natted matches packets of connections whose destination was changed (IPS_DST_NAT of
// linux/netfilter/nf_conntrack_common.h).
func natted() []expr.Any {
	const changed = 1 << 5
	return []expr.Any{
		&expr.Ct{Key: expr.CtKeySTATUS, Register: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: binaryutil.NativeEndian.PutUint32(changed), Xor: make([]byte, 4)},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: make([]byte, 4)},
	}
}

func iface(key expr.MetaKey, name string, is bool) []expr.Any {
	padded := make([]byte, unix.IFNAMSIZ)
	copy(padded, name)
	return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Op: equal(is), Register: 1, Data: padded}}
}

func equal(is bool) expr.CmpOp {
	if is {
		return expr.CmpOpEq
	}
	return expr.CmpOpNeq
}

// Offsets of the addresses in a packet's header (RFC 791, RFC 8200).
func offsetFrom(v6 bool) uint32 {
	if v6 {
		return 8
	}
	return 12
}

func offsetTo(v6 bool) uint32 {
	if v6 {
		return 24
	}
	return 16
}

func (r ruler) address(offset uint32, within netip.Prefix, is bool) []expr.Any {
	size := within.Addr().BitLen() / 8
	mask := make([]byte, size)
	for i := range within.Bits() {
		mask[i/8] |= 0x80 >> (i % 8)
	}
	return []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(size)},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: uint32(size), Mask: mask, Xor: make([]byte, size)},
		&expr.Cmp{Op: equal(is), Register: 1, Data: within.Masked().Addr().AsSlice()},
	}
}

func port(udp bool, number uint16) []expr.Any {
	protocol := byte(unix.IPPROTO_TCP)
	if udp {
		protocol = unix.IPPROTO_UDP
	}
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{protocol}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binaryutil.BigEndian.PutUint16(number)},
	}
}

func (r ruler) dnat(to netip.AddrPort) []expr.Any {
	family := uint32(unix.NFPROTO_IPV4)
	if r.v6 {
		family = unix.NFPROTO_IPV6
	}
	return []expr.Any{
		&expr.Immediate{Register: 1, Data: to.Addr().AsSlice()}, &expr.Immediate{Register: 2, Data: binaryutil.BigEndian.PutUint16(to.Port())},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: family, RegAddrMin: 1, RegProtoMin: 2},
	}
}

// snat takes the source address of the ruler's family, or else masquerades.
func (r ruler) snat(sources []netip.Addr) []expr.Any {
	for _, source := range sources {
		if source.Is6() == r.v6 {
			return []expr.Any{&expr.Immediate{Register: 1, Data: source.AsSlice()}, &expr.NAT{Type: expr.NATTypeSourceNAT, Family: uint32(r.table.Family), RegAddrMin: 1}}
		}
	}
	return []expr.Any{&expr.Masq{}}
}

// toThisMachine matches packets to an address that is this machine's own.
func toThisMachine() []expr.Any {
	return []expr.Any{
		&expr.Fib{Register: 1, ResultADDRTYPE: true, FlagDADDR: true},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binaryutil.NativeEndian.PutUint32(unix.RTN_LOCAL)},
	}
}
