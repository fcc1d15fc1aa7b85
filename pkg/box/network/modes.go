package network

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/google/nftables"
	api "github.com/moby/moby/api/types/network"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/nft"
)

// A gatewayMode says how one address family of a bridge network meets other networks.
type gatewayMode string

const (
	modeNAT         gatewayMode = "nat"             // masqueraded, and reached through the host's ports
	modeUnprotected gatewayMode = "nat-unprotected" // likewise, and every port is open to who has a route
	modeRouted      gatewayMode = "routed"          // no NAT; published ports are open at the container's address
	modeIsolated    gatewayMode = "isolated"        // internal, and the host has no address on it
)

func isMode(name string) bool {
	return slices.Contains([]gatewayMode{modeNAT, modeUnprotected, modeRouted, modeIsolated}, gatewayMode(name))
}

func modeOf(one *api.Network, v6 bool) gatewayMode {
	option := optionMode4
	if v6 {
		option = optionMode6
	}
	return cmp.Or(gatewayMode(one.Options[option]), modeNAT)
}

func on(one *api.Network, option string) bool {
	value, _ := strconv.ParseBool(one.Options[option])
	return value
}

// hasBridgeAddress reports whether the host takes the gateway address of a family.
func hasBridgeAddress(one *api.Network, v6 bool) bool {
	inhibited := !v6 && on(one, optionInhibit)
	return !inhibited && modeOf(one, v6) != modeIsolated
}

// needsGateway reports whether an address of a subnet has to be set aside for a gateway.
func needsGateway(one *api.Network, v6 bool) bool {
	if one.Driver == "bridge" {
		return hasBridgeAddress(one, v6) || !one.Internal
	}
	return one.Options[optionParent] != "" && !isLayer3(one)
}

func trustedInterfaces(one *api.Network) []string {
	return strings.FieldsFunc(one.Options[optionTrusted], func(r rune) bool { return r == ':' })
}

// An opening lets packets through to a port at a container's own address.
type opening struct {
	bridge string
	udp    bool
	to     netip.AddrPort

	through string     // only from this interface, if it is set
	from    netip.Addr // only from this address, if it is valid
	shut    bool       // it drops them instead, on a network that admits all others
}

// openings returns the direct ways to a container's published ports, and its ways to the containers
// that it is linked to. The caller holds mu.
func (n *Networks) openings(m *member) (all []opening) {
	for _, id := range n.waysIn(m) {
		one, s := n.all[id], m.plugs[id]
		for _, address := range addresses(s) {
			interfaces := trustedInterfaces(one)
			if n.config.DirectRouting || modeOf(one, address.Is6()) == modeRouted {
				interfaces = []string{""}
			}
			for port, isOpen := range m.open {
				o := opening{bridge: Device(one), udp: port.Proto() == api.UDP, to: netip.AddrPortFrom(address, port.Num()), shut: !isOpen}
				if isOpen {
					for _, through := range interfaces {
						o.through = through
						all = append(all, o)
					}
				} else if modeOf(one, address.Is6()) == modeUnprotected {
					all = append(all, o)
				}
			}
		}
	}
	return append(all, n.linkOpenings(m)...)
}

func addresses(s *api.EndpointSettings) []netip.Addr {
	return slices.DeleteFunc([]netip.Addr{s.IPAddress, s.GlobalIPv6Address}, func(a netip.Addr) bool { return !a.IsValid() })
}

// syncOpenings writes the rules if a container's coming or going has changed the openings. Most
// hosts have none. The caller holds mu.
func (n *Networks) syncOpenings() error {
	if !n.walled {
		return nil
	}
	count := 0
	for _, m := range n.members {
		if len(m.open)+len(m.links) == 0 {
			continue
		}
		for _, o := range n.openings(m) {
			if !n.opened[o] {
				return n.protect()
			}
			count++
		}
	}
	if count != len(n.opened) || !maps.Equal(n.detours(), n.admitted.detours) {
		return n.protect()
	}
	return nil
}

func (r ruler) opening(c *nftables.Chain, o opening) {
	if o.to.Addr().Is6() != r.IsIPv6() {
		return
	}
	match := slices.Concat(nft.LeavesThrough(o.bridge), nft.ToNetwork(exactly(o.to.Addr())), nft.ToService(o.udp, o.to.Port()))
	if o.through != "" {
		match = append(match, nft.ArrivesThrough(o.through)...)
	}
	if o.through == "" && !o.from.IsValid() { // the option icc decides about its neighbours
		match = append(match, nft.Not(nft.ArrivesThrough(o.bridge))...)
	}
	if o.from.IsValid() {
		match = append(match, nft.FromNetwork(exactly(o.from))...)
	}
	verdict := nft.Accept()
	if o.shut {
		verdict = nft.Drop()
	}
	r.Rule(c, match, verdict)
}

// admitting accepts what a bridge's gateway mode, or the packet's mark, lets in from elsewhere.
func (r ruler) admitting(c *nftables.Chain, b bridge, mark Mark) {
	if b.internal {
		return
	}
	to, accept := nft.LeavesThrough(b.name), nft.Accept()
	switch b.mode(r.IsIPv6()) {
	case modeUnprotected:
		r.Rule(c, to, accept)
	case modeRouted:
		icmp := byte(unix.IPPROTO_ICMP)
		if r.IsIPv6() {
			icmp = unix.IPPROTO_ICMPV6
		}
		r.Rule(c, to, nft.Protocol(icmp), accept)
	}
	if mark.Value != 0 {
		r.Rule(c, to, nft.HasMark(mark.Value, mark.Mask), accept)
	}
}

func (b bridge) mode(v6 bool) gatewayMode {
	if v6 {
		return b.mode6
	}
	return b.mode4
}
