package wireguard

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// routingTable has a route to each address of a closed peer, and to the floating ones that it holds.
const routingTable = tunnel.FirstPort

// The priorities of the routing rules. They come before any of the owner's, which may lead to a default route.
const (
	skipOutside = iota + 1
	lookUpConnections
	skipUpdates
	lookUpRest
	endOfRules
	onlyToFlush
)

// route makes the routes and the rules match a config.
func (h *Host) route(c tunnel.Config, outside []uint16) error {
	routes, err := h.wantedRoutes(c)
	if err != nil {
		return err
	}
	if len(routes) > 0 {
		if err := loosenPathFilter(h.Interface, c); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(routes, func(r netlink.Route) bool { return r.Family == netlink.FAMILY_V6 }) {
		if err := enableIPv6(h.Interface); err != nil {
			return err
		}
	}
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		ofFamily := slices.DeleteFunc(slices.Clone(routes), func(r netlink.Route) bool { return r.Family != family })
		if err := routeFamily(family, ofFamily, outside); err != nil {
			return fmt.Errorf("cannot route through the tunnel: %w", err)
		}
	}
	return nil
}

// wantedRoutes leaves out those that the kernel would refuse. It also gives the interface the largest of their MTUs.
func (h *Host) wantedRoutes(c tunnel.Config) (routes []netlink.Route, err error) {
	link, missing := netlink.LinkByName(h.Interface)
	if missing != nil || link.Attrs().Flags&net.FlagUp == 0 {
		return nil, nil
	}
	c.Addresses = slices.DeleteFunc(slices.Clone(c.Addresses), func(a netip.Addr) bool { return !isAssigned(a) })
	largest := minIPv6MTU
	for _, p := range c.Peers {
		for _, address := range c.Behind(p) {
			source := c.Source(address)
			if !p.IsClosed() || !source.IsValid() {
				continue
			}
			mtu := h.prober.mtuInside(p, address)
			largest = max(largest, mtu)
			routes = append(routes, netlink.Route{
				Family: familyOf(address), Table: routingTable, Protocol: unix.RTPROT_KERNEL, // which networkd never removes
				Dst: hostNetwork(address), Src: source.AsSlice(), LinkIndex: link.Attrs().Index, MTU: mtu,
			})
		}
	}
	if len(routes) > 0 && link.Attrs().MTU != largest {
		if err := netlink.LinkSetMTU(link, largest); err != nil {
			return nil, fmt.Errorf("cannot set the MTU of %s: %w", h.Interface, err)
		}
	}
	return routes, nil
}

func routeFamily(family int, routes []netlink.Route, outside []uint16) error {
	presentRules, err := netlink.RuleList(family)
	if errors.Is(err, unix.EAFNOSUPPORT) && len(routes) == 0 { // IPv6 is disabled
		return nil
	}
	if err != nil {
		return err
	}
	var rules []netlink.Rule
	if len(routes) > 0 {
		rules = wantedRules(family, outside)
	}
	presentRules = slices.DeleteFunc(presentRules, func(r netlink.Rule) bool { return r.Family != family || !isOurs(r) })
	if _, err := reconcile(presentRules, rules, describeRule, netlink.RuleAdd, netlink.RuleDel); err != nil {
		return err
	}
	presentRoutes, err := netlink.RouteListFiltered(family, &netlink.Route{Table: routingTable}, netlink.RT_FILTER_TABLE)
	if err != nil {
		return err
	}
	// A route that differs is replaced in one step.
	presentRoutes = slices.DeleteFunc(presentRoutes, func(old netlink.Route) bool {
		return slices.ContainsFunc(routes, func(r netlink.Route) bool {
			return r.Dst.IP.Equal(old.Dst.IP) && describeRoute(r) != describeRoute(old)
		})
	})
	hasChanged, err := reconcile(presentRoutes, routes, describeRoute, netlink.RouteReplace, netlink.RouteDel)
	if err != nil || !hasChanged {
		return err
	}
	// An open IPv6 connection keeps its route of another table until a rule changes.
	flush := newRule(family, onlyToFlush)
	flush.Type = nl.FR_ACT_NOP
	if err := netlink.RuleAdd(&flush); err != nil {
		return err
	}
	return netlink.RuleDel(&flush)
}

// reconcile adds what is missing, in order, and then deletes what is not wanted.
func reconcile[T any](present, wanted []T, describe func(T) string, add, remove func(*T) error) (hasChanged bool, err error) {
	extra := map[string]T{}
	for _, item := range present {
		extra[describe(item)] = item
	}
	for _, item := range wanted {
		if _, exists := extra[describe(item)]; exists {
			delete(extra, describe(item))
			continue
		}
		if err := add(&item); err != nil {
			return true, fmt.Errorf("%s: %w", describe(item), err)
		}
		hasChanged = true
	}
	for text, item := range extra {
		if err := remove(&item); err != nil {
			return true, fmt.Errorf("%s: %w", text, err)
		}
	}
	return hasChanged || len(extra) > 0, nil
}

func describeRoute(r netlink.Route) string {
	return fmt.Sprintf("route to %v from %v on link %d with MTU %d", r.Dst, r.Src, r.LinkIndex, r.MTU)
}

func describeRule(r netlink.Rule) string {
	return fmt.Sprintf("rule %d for mark %#x, protocol %d and ports %v %v", r.Priority, r.Mark, r.IPProto, r.Sport, r.Dport)
}

func newRule(family, priority int) netlink.Rule {
	r := netlink.NewRule()
	r.Family, r.Priority, r.Protocol = family, priority, unix.RTPROT_KERNEL
	return *r
}

func isOurs(r netlink.Rule) bool {
	return r.Protocol == unix.RTPROT_KERNEL && r.Priority >= skipOutside && r.Priority <= onlyToFlush
}

// wantedRules has the exceptions BEFORE the lookups, so that SSH and the store never enter the tunnel while the rules are added.
func wantedRules(family int, outside []uint16) []netlink.Rule {
	end := newRule(family, endOfRules)
	end.Type = nl.FR_ACT_NOP
	marked := newRule(family, skipOutside)
	marked.Mark, marked.Mask, marked.Goto = outsideMark, new(uint32(markMask)), endOfRules
	all := []netlink.Rule{end, marked}
	for _, port := range outside {
		for _, r := range ownTCP(family, skipOutside, port, port) {
			r.Goto = endOfRules
			if r.Sport != nil || slices.Contains(fixedPorts, port) {
				all = append(all, r)
			}
		}
	}
	// IPv4 looks a connection's route up without its ports when it learns of a smaller MTU. For a connection outside
	// the tunnel it would note that MTU on the tunnel's route, and the connection would hang.
	if family == netlink.FAMILY_V4 {
		const highestInRule = 65534
		for _, r := range ownTCP(family, lookUpConnections, 1, highestInRule) {
			r.Table = routingTable
			all = append(all, r)
		}
		portless := newRule(family, skipUpdates)
		portless.IifName, portless.IPProto, portless.Goto = "lo", unix.IPPROTO_TCP, endOfRules
		all = append(all, portless)
	}
	rest := newRule(family, lookUpRest)
	rest.Table = routingTable
	return append(all, rest)
}

// ownTCP returns rules for the node's own segments from and to some ports. Those of containers do not match.
func ownTCP(family, priority int, first, last uint16) []netlink.Rule {
	from := newRule(family, priority)
	from.IifName, from.IPProto = "lo", unix.IPPROTO_TCP
	to := from
	from.Sport, to.Dport = netlink.NewRulePortRange(first, last), netlink.NewRulePortRange(first, last)
	return []netlink.Rule{from, to}
}

// dropQueued forgets the hardware address of each floating address that has just been closed. Packets that have waited for
// it since the address had no holder are past the guard, and would leave in clear when the holder announces itself.
func (h *Host) dropQueued(c tunnel.Config) {
	closed := c.Closed()
	for _, f := range c.Floating {
		if !slices.Contains(closed, f.Address) || slices.Contains(h.closed, f.Address) {
			continue
		}
		if link, err := netlink.LinkByName(f.Interface); err == nil {
			_ = netlink.NeighDel(&netlink.Neigh{LinkIndex: link.Attrs().Index, IP: f.Address.AsSlice()}) // there is rarely one
		}
	}
	h.closed = closed
}

// enableIPv6 is for a host that has IPv6 only on chosen interfaces. The kernel would refuse the routes, and the pair would be cut.
func enableIPv6(device string) error {
	file := "/proc/sys/net/ipv6/conf/" + device + "/disable_ipv6"
	value, err := os.ReadFile(file)
	if err == nil && strings.TrimSpace(string(value)) != "0" {
		err = os.WriteFile(file, []byte("0"), 0o644)
	}
	if err != nil {
		return fmt.Errorf("cannot enable IPv6 on %s: %w", device, err)
	}
	return nil
}

// loosenPathFilter turns a strict reverse path filter into a loose one, which is the image's default. A peer's packets arrive on
// two interfaces, and a strict filter would drop even its ARP requests.
func loosenPathFilter(own string, c tunnel.Config) error {
	const strict, loose = "1", "2"
	fileOf := func(name string) string { return "/proc/sys/net/ipv4/conf/" + name + "/rp_filter" }
	read := func(name string) string {
		text, _ := os.ReadFile(fileOf(name)) // the interface may be gone
		return strings.TrimSpace(string(text))
	}
	names := []string{own}
	for _, p := range c.Peers {
		if p.IsClosed() && !slices.Contains(names, p.Interface) {
			names = append(names, p.Interface)
		}
	}
	for _, name := range names {
		if value := read(name); value == "" || max(value, read("all")) != strict {
			continue
		}
		if err := os.WriteFile(fileOf(name), []byte(loose), 0o644); err != nil {
			return fmt.Errorf("cannot loosen the reverse path filter: %w", err)
		}
	}
	return nil
}
