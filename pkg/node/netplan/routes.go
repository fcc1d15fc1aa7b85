//go:build !client

package netplan

import (
	"encoding/hex"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// A lease says what becomes of DHCP's routes, so that the default route stays with its card.
type lease struct {
	Metric    *int  `json:"route-metric,omitempty"`
	UseRoutes *bool `json:"use-routes,omitempty"`
}

type route struct {
	To     string `json:"to"`
	Type   string `json:"type,omitempty"`
	Via    net.IP `json:"via,omitempty"`
	From   net.IP `json:"from,omitempty"`
	OnLink bool   `json:"on-link,omitempty"`
	Metric int    `json:"metric,omitempty"`
	Table  int    `json:"table,omitempty"`
	MTU    int    `json:"mtu,omitempty"`
}

type rule struct {
	From     string `json:"from,omitempty"`
	To       string `json:"to,omitempty"`
	Table    int    `json:"table"`
	Priority int    `json:"priority"`
}

// flatten gives each route one gateway, in Gw. It leaves out the routes that a kernel makes for itself.
func (r *reader) flatten(routes []netlink.Route) (flat []netlink.Route) {
	for _, given := range routes {
		if given.Dst == nil { // of MPLS
			continue
		}
		isLocal := given.Table == unix.RT_TABLE_LOCAL
		isAutomatic := given.Dst.IP.IsLinkLocalUnicast() && (given.Family == netlink.FAMILY_V6 || prefixOf(given.Dst).Bits() == 16)
		isOwn := given.Protocol == unix.RTPROT_KERNEL && (isLocal || isAutomatic || given.Dst.IP.IsLoopback())
		if isOwn || (isLocal && given.Dst.IP.IsMulticast()) { // older kernels do not mark the latter
			continue
		}
		if given.Tos != 0 {
			r.Lacks = append(r.Lacks, fmt.Sprintf("the route to %s for the type of service %#x", given.Dst, given.Tos))
			continue
		}
		hops := given.MultiPath
		if len(hops) == 0 {
			hops = []*netlink.NexthopInfo{{LinkIndex: given.LinkIndex, Gw: given.Gw, Via: given.Via}}
		}
		if len(hops) > 1 && given.Family == netlink.FAMILY_V4 {
			r.Lacks = append(r.Lacks, fmt.Sprintf("the balancing of traffic to %s over %d gateways: the node uses one at a time", given.Dst, len(hops)))
		}
		for _, hop := range hops {
			given.LinkIndex, given.Gw = hop.LinkIndex, hop.Gw
			if via, isOtherFamily := hop.Via.(*netlink.Via); isOtherFamily {
				given.Gw = via.Addr
			}
			flat = append(flat, given)
		}
	}
	return flat
}

// nameRoutesBySource reads procfs, because package netlink drops the source prefix of an IPv6 route.
func (r *reader) nameRoutesBySource() {
	text, _ := os.ReadFile("/proc/thread-self/net/ipv6_route") // a kernel may lack IPv6
	for line := range strings.Lines(string(text)) {
		var to, from string
		var toBits, fromBits int
		_, _ = fmt.Sscanf(line, "%s %x %s %x", &to, &toBits, &from, &fromBits) // the kernel's format is fixed
		if fromBits > 0 {
			source, _ := hex.DecodeString(from)
			r.Lacks = append(r.Lacks, fmt.Sprintf("the limit of a route to packets from %s/%d: the node takes it for all", net.IP(source), fromBits))
		}
	}
}

func (r *reader) routesOf(link netlink.Link) []netlink.Route {
	return slices.DeleteFunc(slices.Clone(r.routes), func(given netlink.Route) bool {
		return given.LinkIndex != link.Attrs().Index || given.Type != unix.RTN_UNICAST
	})
}

func isDefault(given netlink.Route) bool { return prefixOf(given.Dst).Bits() == 0 }

func prefixOf(n *net.IPNet) netip.Prefix {
	bits, _ := n.Mask.Size()
	return netip.PrefixFrom(addressOf(n.IP), bits)
}

// addressOf returns the zero value for nil.
func addressOf(ip net.IP) netip.Addr {
	address, _ := netip.AddrFromSlice(ip)
	return address.Unmap()
}

func observed(given netlink.Route, link netlink.Link) Route {
	return Route{Table: given.Table, Metric: given.Priority, To: prefixOf(given.Dst), Via: addressOf(given.Gw), Link: link.Attrs().HardwareAddr.String()}
}

func (r *reader) takeRoutes(d *device, link netlink.Link, addresses []netlink.Addr) {
	routes := r.routesOf(link)
	for _, given := range routes {
		r.State.Routes = append(r.State.Routes, observed(given, link))
	}
	var leased []netlink.Route
	leastMetric := 0
	for _, given := range routes {
		leadsToPeer := slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return a.Peer.String() == given.Dst.String() })
		switch {
		case given.Protocol == unix.RTPROT_RA:
			d.AcceptRA = true
		case given.Protocol == unix.RTPROT_KERNEL && !leadsToPeer: // it comes with an address
		case d.DHCP4 && r.isLeased(given):
			leased = append(leased, given)
		default:
			if !r.keeps(given.Src) { // networkd would wait for that address, and never add the route
				given.Src = nil
			}
			taken := staticRoute(given, addresses)
			if replacesSubnet(given, addresses) {
				taken.Metric = r.metricBesideSubnet(observed(given, link))
				leastMetric = 1 // which the lease gives to the route of its subnet
			}
			d.Routes = append(d.Routes, taken)
		}
	}
	if d.DHCP4 {
		d.Lease = r.leaseFor(leased, leastMetric)
	}
}

// keeps reports whether the node gets an address.
func (r *reader) keeps(address net.IP) bool {
	return slices.ContainsFunc(r.links, func(link netlink.Link) bool {
		return slices.ContainsFunc(r.addressesOf(link), func(a netlink.Addr) bool { return a.IP.Equal(address) }) && r.isKept(link)
	})
}

// isLeased reports whether DHCP will bring a route back. dhclient does not mark its routes, so a default
// route counts as its own only if one of its leases names that gateway.
func (r *reader) isLeased(given netlink.Route) bool {
	if given.Family != netlink.FAMILY_V4 || given.Table != unix.RT_TABLE_MAIN {
		return false
	}
	mayBeDhclients := given.Protocol == unix.RTPROT_BOOT && isDefault(given) && given.Src == nil
	return given.Protocol == unix.RTPROT_DHCP || (mayBeDhclients && r.leasesName(given.Gw))
}

func (r *reader) leasesName(gateway net.IP) bool {
	for line := range strings.Lines(r.Leases) {
		routers, found := strings.CutPrefix(strings.Trim(line, "; \t\n"), "option routers ")
		if found && slices.Contains(strings.Split(routers, ","), gateway.String()) {
			return true
		}
	}
	return false
}

// leaseFor keeps a gateway that the old system has ignored from replacing its default route.
func (r *reader) leaseFor(leased []netlink.Route, leastMetric int) lease {
	if len(leased) == 0 {
		return lease{UseRoutes: new(false)}
	}
	if i := slices.IndexFunc(leased, isDefault); i >= 0 {
		metric := max(leased[i].Priority, leastMetric)
		isTied := func(other netlink.Route) bool {
			return isDefault(other) && other.Family == netlink.FAMILY_V4 && other.Priority == metric && !r.isLeased(other)
		}
		// An added route with the same metric wins if it comes first, and a node adds its routes in any order.
		if first := slices.IndexFunc(r.routes, isTied); first >= 0 && first < slices.IndexFunc(r.routes, leased[i].Equal) {
			metric++
		}
		return lease{Metric: &metric}
	}
	metric := max(leased[0].Priority, leastMetric)
	for _, other := range r.routes {
		if isDefault(other) && other.Family == netlink.FAMILY_V4 && other.Type == unix.RTN_UNICAST {
			metric = max(metric, other.Priority+1)
		}
	}
	return lease{Metric: &metric}
}

func staticRoute(given netlink.Route, addresses []netlink.Addr) route {
	isNeighbor := given.Gw.IsLinkLocalUnicast() && given.Gw.To4() == nil
	isInSubnet := slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return a.Contains(given.Gw) })
	taken := route{To: given.Dst.String(), Via: given.Gw, From: given.Src, Metric: given.Priority, MTU: given.MTU}
	wasOnLink := given.Flags&unix.RTNH_F_ONLINK != 0
	taken.OnLink = given.Gw != nil && !isNeighbor && (wasOnLink || !isInSubnet)
	if given.Table != unix.RT_TABLE_MAIN {
		taken.Table = given.Table
	}
	if taken.From == nil && isDefault(given) && given.Family == netlink.FAMILY_V4 {
		taken.From = impliedSource(given.Gw, addresses)
	}
	return taken
}

// impliedSource returns the one of several static IPv4 addresses that the kernel sends from, or else nil.
// The kernel goes by their order, which a node may not repeat. The others may be floating addresses.
func impliedSource(gateway net.IP, addresses []netlink.Addr) net.IP {
	addresses = slices.DeleteFunc(slices.Clone(addresses), func(a netlink.Addr) bool { return a.IP.To4() == nil || !a.IP.IsGlobalUnicast() })
	if len(addresses) < 2 || slices.ContainsFunc(addresses, isDynamic) {
		return nil
	}
	inSubnet := slices.IndexFunc(addresses, func(a netlink.Addr) bool { return a.Contains(gateway) })
	return addresses[max(inSubnet, 0)].IP
}

// replacesSubnet reports whether a route leads to the subnet of one of the addresses through a gateway.
func replacesSubnet(given netlink.Route, addresses []netlink.Addr) bool {
	isOwn := slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return prefixOf(a.IPNet).Masked() == prefixOf(given.Dst) })
	return isOwn && given.Gw != nil && given.Table == unix.RT_TABLE_MAIN
}

// metricBesideSubnet keeps such a route on its side of the kernel's own route to the subnet, which has
// the metric 0 on a node, and 256 for IPv6.
func (r *reader) metricBesideSubnet(given Route) int {
	wins := slices.Contains(r.State.best(given), given)
	switch {
	case wins && given.To.Addr().Is4():
		return 0
	case wins:
		return 1
	}
	return max(given.Metric, 2048)
}

// takeOtherRoutes is for those that lead to no link, such as a blackhole. networkd wants them on some link.
func (r *reader) takeOtherRoutes(d *device) {
	kinds := map[int]string{unix.RTN_BLACKHOLE: "blackhole", unix.RTN_UNREACHABLE: "unreachable", unix.RTN_PROHIBIT: "prohibit", unix.RTN_THROW: "throw"}
	for _, given := range r.routes {
		isAdded := given.Protocol == unix.RTPROT_BOOT || given.Protocol == unix.RTPROT_STATIC
		switch {
		case given.Type == unix.RTN_UNICAST, given.Protocol == unix.RTPROT_KERNEL:
		case isAdded && kinds[given.Type] != "":
			taken := staticRoute(given, nil)
			taken.Type = kinds[given.Type]
			d.Routes = append(d.Routes, taken)
		default:
			r.Lacks = append(r.Lacks, "the special route to "+given.Dst.String())
		}
	}
}

// takeRules gives each rule to a device that has a route in its table, if it selects only by addresses.
func (r *reader) takeRules(devices []*device) {
	kernels := map[int]int{0: unix.RT_TABLE_LOCAL, 32766: unix.RT_TABLE_MAIN, 32767: unix.RT_TABLE_DEFAULT} // the tables, by priority
	for _, given := range r.rules {
		if table, isReserved := kernels[given.Priority]; isReserved && table == given.Table {
			continue
		}
		owner := slices.IndexFunc(devices, func(d *device) bool {
			return slices.ContainsFunc(d.Routes, func(taken route) bool { return taken.Table != 0 && taken.Table == given.Table })
		})
		byPacket := given.Mark != 0 || given.Tos != 0 || given.IPProto != 0 || given.Sport != nil || given.Dport != nil || given.UIDRange != nil
		isSpecial := byPacket || given.IifName != "" || given.OifName != "" || given.Invert || given.SuppressPrefixlen >= 0
		if owner < 0 || isSpecial || (given.Src == nil && given.Dst == nil) {
			r.Lacks = append(r.Lacks, fmt.Sprintf("the routing rule %d, for table %d", given.Priority, given.Table))
			continue
		}
		taken := rule{From: subnet(given.Src), To: subnet(given.Dst), Table: given.Table, Priority: given.Priority}
		devices[owner].Rules = append(devices[owner].Rules, taken)
	}
}

func subnet(n *net.IPNet) string {
	if n == nil {
		return ""
	}
	return n.String()
}
