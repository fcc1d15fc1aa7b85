package network

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
)

// ordered returns the IDs of a container's networks in dockerd's order of preference: by
// gw-priority, then those that are not internal, dual-stack before IPv6 before IPv4, and by name.
// The default route, published ports and DNS all follow it. The caller holds mu.
func (n *Networks) ordered(m *member) []string {
	reach := func(id string) (score int) { // an internal network has no gateway
		if n.gateways(m, id).v6.IsValid() {
			score += 2
		}
		if n.gateways(m, id).v4.IsValid() {
			score++
		}
		return score
	}
	return slices.SortedFunc(maps.Keys(m.plugs), func(a, b string) int {
		return cmp.Or(
			cmp.Compare(m.plugs[b].GwPriority, m.plugs[a].GwPriority),
			cmp.Compare(reach(b), reach(a)),
			cmp.Compare(n.all[a].Name, n.all[b].Name),
		)
	})
}

// defaultGateways holds a container's gateway for each family, or the zero value.
type defaultGateways struct{ v4, v6 netip.Addr }

// gateways returns a container's gateways on one network. Layer 3 has none, and the container's own
// addresses stand for them; see defaultRoute.
func (n *Networks) gateways(m *member, network string) defaultGateways {
	one, s := n.all[network], m.plugs[network]
	if isLayer3(one) && !isConfined(one) {
		return defaultGateways{s.IPAddress, s.GlobalIPv6Address}
	}
	return defaultGateways{s.Gateway, s.IPv6Gateway}
}

// preferredGateways returns the gateways that a container's default routes should use.
func (n *Networks) preferredGateways(m *member) (g defaultGateways) {
	for _, id := range n.ordered(m) {
		own := n.gateways(m, id)
		g = defaultGateways{cmp.Or(g.v4, own.v4), cmp.Or(g.v6, own.v6)}
	}
	return g
}

// reroute replaces the default routes whose preferred gateway has changed. The others are left
// alone: the container may have set its own.
func reroute(namespace string, before, after defaultGateways) error {
	for _, change := range []struct{ from, to netip.Addr }{{before.v4, after.v4}, {before.v6, after.v6}} {
		moved := change.from.IsValid() && change.to.IsValid() && change.from != change.to
		if !moved {
			continue
		}
		err := inside(namespace, func(_ netlink.NsFd, h *netlink.Handle) error {
			return h.RouteReplace(defaultRoute(h, 0, change.to))
		})
		if err != nil {
			return fmt.Errorf("cannot change the default route to %s: %w", change.to, err)
		}
	}
	return nil
}
