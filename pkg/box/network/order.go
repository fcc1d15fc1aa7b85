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
		if m.plugs[id].IPv6Gateway.IsValid() {
			score += 2
		}
		if m.plugs[id].Gateway.IsValid() {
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

// preferredGateways returns the gateways that a container's default routes should use.
func (n *Networks) preferredGateways(m *member) (g defaultGateways) {
	for _, id := range n.ordered(m) {
		g.v4 = cmp.Or(g.v4, m.plugs[id].Gateway)
		g.v6 = cmp.Or(g.v6, m.plugs[id].IPv6Gateway)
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
			return h.RouteReplace(&netlink.Route{Gw: change.to.AsSlice()})
		})
		if err != nil {
			return fmt.Errorf("cannot change the default route to %s: %w", change.to, err)
		}
	}
	return nil
}
