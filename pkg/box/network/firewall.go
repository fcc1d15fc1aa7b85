package network

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/corebox-os/corebox/pkg/base/nft"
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
	conn, err := nft.Connect()
	if err != nil {
		return err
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
	nft.Writer
}

// newRuler begins with an empty table.
func newRuler(conn *nftables.Conn, family nftables.TableFamily) ruler {
	r := ruler{nft.NewWriter(conn, family, table)}
	r.Reset()
	return r
}

// guarding keeps 127.0.0.0/8 to this machine. The kernel would, but a published port changes a
// neighbour's packet before it looks, and on our bridges it is told not to (CVE-2020-8558).
func (r ruler) guarding() {
	if r.IsIPv6() {
		return
	}
	c := r.Filter("guard", nftables.ChainHookPrerouting, nftables.ChainPriorityRaw)
	r.Rule(c, nft.ToNetwork(loopback()), nft.Not(nft.ArrivesThrough("lo")), nft.Drop())
	r.Rule(c, nft.FromNetwork(loopback()), nft.Not(nft.ArrivesThrough("lo")), nft.Drop())
}

// isolating keeps the containers of an isolated network from the host, which would accept packets to
// its other addresses.
func (r ruler) isolating(w *wall) {
	var c *nftables.Chain
	for _, b := range w.bridges {
		if b.mode(r.IsIPv6()) != modeIsolated {
			continue
		}
		if c == nil {
			c = r.Filter("input", nftables.ChainHookInput, nftables.ChainPriorityFilter)
		}
		r.Rule(c, nft.ArrivesThrough(b.name), nft.Drop())
	}
}

func loopback() netip.Prefix { return netip.PrefixFrom(netip.AddrFrom4([4]byte{127}), 8) }

// forwarding says who may talk to containers through this machine: who has been asked by
// one, who comes through a published port, and neighbours.
func (r ruler) forwarding(w *wall) {
	c := r.Filter("forward", nftables.ChainHookForward, nftables.ChainPriorityFilter)
	r.Rule(c, nft.Established(), nft.Accept())
	for _, b := range w.bridges {
		if b.internal {
			r.Rule(c, nft.ArrivesThrough(b.name), nft.Not(nft.LeavesThrough(b.name)), nft.Drop())
		}
	}
	r.Rule(c, natted(), nft.Accept())
	for _, o := range w.openings {
		r.opening(c, o)
	}
	for _, b := range w.bridges {
		if b.isolated {
			r.Rule(c, nft.ArrivesThrough(b.name), nft.LeavesThrough(b.name), nft.Drop())
		}
		r.Rule(c, nft.ArrivesThrough(b.name), nft.LeavesThrough(b.name), nft.Accept())
		r.admitting(c, b, w.mark)
	}
	for _, b := range w.bridges {
		r.Rule(c, nft.LeavesThrough(b.name), nft.Drop())
	}
}

// incoming leads published ports to their containers, also for who asks from this machine.
func (r ruler) incoming(w *wall) {
	ports := r.Chain("ports")
	if r.IsIPv6() { // such packets cannot be routed to a container, so the proxy takes them
		r.Rule(ports, nft.ToNetwork(exactly(netip.IPv6Loopback())), nft.Return())
		r.Rule(ports, nft.FromNetwork(netip.MustParsePrefix("fe80::/10")), nft.Return())
	}
	takesDNS := func(f forward) bool { // a container's own resolver is the one forward that is meant for such an address
		return f.host.Port() == hostport.DNS && !slices.Contains(hostport.Resolvers(), f.host.Addr())
	}
	if !r.IsIPv6() && slices.ContainsFunc(w.ports, takesDNS) { // the node's resolvers keep their own
		for _, resolver := range hostport.Resolvers() {
			r.Rule(ports, nft.ToNetwork(exactly(resolver)), nft.Return())
		}
	}
	r.marking(ports, w)
	for _, f := range w.ports {
		if f.to.Addr().Is6() != r.IsIPv6() || f.host.Addr().Is6() != r.IsIPv6() {
			continue
		}
		r.Rule(ports, r.destination(f), nft.DNAT(f.to.Addr(), f.to.Port()))
	}
	r.leadingNodes(ports, w)
	for _, hook := range []struct {
		name string
		at   *nftables.ChainHook
	}{{"prerouting", nftables.ChainHookPrerouting}, {"output", nftables.ChainHookOutput}} {
		c := r.Hook(hook.name, nftables.ChainTypeNAT, hook.at, nftables.ChainPriorityNATDest)
		if hook.at == nftables.ChainHookPrerouting {
			r.detouring(c, w)
		}
		r.Rule(c, nft.ToLocal(), nft.Jump("ports"))
	}
}

// destination matches packets to the host's side of a forward.
func (r ruler) destination(f forward) (match nft.Match) {
	if host := f.host.Addr(); !host.IsUnspecified() {
		match = nft.ToNetwork(exactly(host))
	}
	return append(match, nft.ToService(f.udp, f.host.Port())...)
}

// outgoing gives packets of containers the machine's address when they leave their bridge,
// and those that come back to it through a published port.
func (r ruler) outgoing(w *wall) {
	c := r.Hook("postrouting", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource)
	masquerade := nft.Action{&expr.Masq{}}
	if len(w.hairpins) > 0 {
		r.Rule(c, nft.HasMark(masqueradeMark, masqueradeMark), natted(), masquerade)
	}
	for _, b := range w.bridges {
		for _, subnet := range b.subnets {
			if subnet.Addr().Is6() != r.IsIPv6() {
				continue
			}
			from := nft.FromNetwork(subnet)
			if !b.internal && !b.unmasked && b.mode(r.IsIPv6()) != modeRouted {
				r.Rule(c, from, nft.Not(nft.LeavesThrough(b.name)), r.snat(b.sources))
			}
			r.Rule(c, from, nft.LeavesThrough(b.name), natted(), masquerade)
		}
		if !r.IsIPv6() {
			r.Rule(c, nft.FromNetwork(loopback()), nft.LeavesThrough(b.name), masquerade)
		}
	}
}

// natted matches packets of connections whose destination was changed (IPS_DST_NAT of
// linux/netfilter/nf_conntrack_common.h).
func natted() nft.Match {
	const changed = 1 << 5
	return nft.Connection(expr.CtKeySTATUS).HasAny(nft.Word(changed)...)
}

// exactly returns the network that has only one address.
func exactly(address netip.Addr) netip.Prefix { return netip.PrefixFrom(address, address.BitLen()) }

// snat takes the source address of the ruler's family, or else masquerades.
func (r ruler) snat(sources []netip.Addr) nft.Action {
	for _, source := range sources {
		if source.Is6() == r.IsIPv6() {
			return nft.SNAT(source)
		}
	}
	return nft.Action{&expr.Masq{}}
}
