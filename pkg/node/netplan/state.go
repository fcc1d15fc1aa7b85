package netplan

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
)

// mainTable is the number of the kernel's default routing table.
const mainTable = 254

// A State is what a kernel has on the links that a node takes over.
type State struct {
	Addresses []netip.Prefix
	Routes    []Route // in the kernel's order
}

// A Route names its link by the MAC address, because another system gives links other names.
type Route struct {
	Table, Metric int
	To            netip.Prefix
	Via           netip.Addr // not valid for a route without a gateway
	Link          string
}

func (r Route) String() string {
	text := "the route to " + r.To.String()
	if r.To.Bits() == 0 {
		text = "the default route"
	}
	if r.Via.IsValid() {
		text += " via " + r.Via.String()
	}
	if r.Table != mainTable {
		text += fmt.Sprintf(" in table %d", r.Table)
	}
	return text
}

// Missing names the addresses and routes of s that another system lacks. A route counts by its effect, because
// DHCP clients differ in their metrics, and in the routes that they add for single hosts.
func (s State) Missing(other State) (lines []string) {
	for _, address := range s.Addresses {
		if !slices.ContainsFunc(other.Addresses, func(a netip.Prefix) bool { return a.Addr() == address.Addr() }) {
			lines = append(lines, "the address "+address.String())
		}
	}
	for _, r := range s.Routes {
		isSameWay := func(candidate Route) bool { return candidate.Via == r.Via && candidate.Link == r.Link }
		inEffect := s.best(r)[0] == r
		if inEffect && !slices.ContainsFunc(other.best(r), isSameWay) {
			lines = append(lines, r.String())
		}
	}
	return abridged(lines, maxLines)
}

// best returns the routes that the kernel may take to the whole destination of a route. Between gateways
// with the same metric, the order depends on which link has come up first.
func (s State) best(wanted Route) []Route {
	found := slices.DeleteFunc(slices.Clone(s.Routes), func(r Route) bool {
		covers := r.To.Bits() <= wanted.To.Bits() && r.To.Contains(wanted.To.Addr())
		return r.Table != wanted.Table || !covers
	})
	compare := func(a, b Route) int { return cmp.Or(b.To.Bits()-a.To.Bits(), cmp.Compare(a.Metric, b.Metric)) }
	slices.SortStableFunc(found, compare)
	if len(found) == 0 {
		return nil
	}
	first := found[0]
	return slices.DeleteFunc(found, func(r Route) bool { return compare(first, r) != 0 || r.Via.IsValid() != first.Via.IsValid() })
}

// A router may have thousands of routes, and a host with containers hundreds of links.
const maxLines, maxInLine = 20, 8

func abridged(items []string, most int) []string {
	if len(items) <= most {
		return items
	}
	return append(items[:most:most], fmt.Sprintf("%d more", len(items)-most))
}
