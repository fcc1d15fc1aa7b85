package gate

import (
	"net"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
)

// The suffixes of the network's names in a survey, after IPv4 or IPv6.
const (
	addressSuffix = " address"
	routeSuffix   = " default route"
)

func isNetwork(name string) bool { return strings.HasPrefix(name, "IPv") }

// surveyNetwork lets a config take away a kind of address or a route, but never the last address.
func (n Node) surveyNetwork(s survey) {
	found := n.network()
	hasAddress := found["IPv4"+addressSuffix].problem == "" || found["IPv6"+addressSuffix].problem == ""
	for name, r := range found {
		r.absent = r.problem != "" && hasAddress
		s[name] = r
	}
}

// network surveys the kinds of addresses and default routes that the host has. A missing one is
// an outage if the host does its part, and waits for a cable, a DHCP server or a router.
func network() survey {
	links, _ := netlink.LinkList() // without them, no address counts
	cards := slices.DeleteFunc(links, func(link netlink.Link) bool {
		usable := link.Attrs().Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp
		return !usable || !slices.Contains([]string{"device", "bond", "vlan"}, link.Type())
	})
	hasCarrier := func(card netlink.Link) bool { return card.Attrs().Flags&net.FlagRunning != 0 }
	unplugged := len(cards) > 0 && !slices.ContainsFunc(cards, hasCarrier)
	s := survey{}
	for _, family := range []struct {
		name    string
		number  int
		waiting bool
	}{{"IPv4", netlink.FAMILY_V4, unplugged || asksDHCP()}, {"IPv6", netlink.FAMILY_V6, len(cards) > 0}} {
		addresses, err := netlink.AddrList(nil, family.number)
		found := slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return external(a, cards) })
		s[family.name+addressSuffix] = present(found, family.waiting, err)
		routes, err := netlink.RouteList(nil, family.number)
		s[family.name+routeSuffix] = present(slices.ContainsFunc(routes, isDefault), family.waiting, err)
	}
	return s
}

func present(found, waiting bool, err error) result {
	switch {
	case found || err != nil:
		return result{problem: problem(err)}
	case waiting:
		return result{problem: "missing, and nothing on the network offers one", outage: true}
	}
	return result{problem: "missing"}
}

// asksDHCP reports whether a DHCP client has no lease yet. Only until then does networkd's use a
// packet socket for IPv4.
func asksDHCP() bool {
	const fieldProtocol, ipv4 = 3, "0800"
	sockets, _ := os.ReadFile("/proc/thread-self/net/packet") // without it, there is no client
	for line := range strings.Lines(string(sockets)) {
		fields := strings.Fields(line)
		if len(fields) > fieldProtocol && fields[fieldProtocol] == ipv4 {
			return true
		}
	}
	return false
}

// external leaves out the addresses of loopback and of container networks, which need no cable.
func external(a netlink.Addr, cards []netlink.Link) bool {
	return a.IP.IsGlobalUnicast() && slices.ContainsFunc(cards, func(card netlink.Link) bool {
		return card.Attrs().Index == a.LinkIndex || card.Attrs().MasterIndex == a.LinkIndex
	})
}

func isDefault(r netlink.Route) bool { return r.Dst == nil || r.Dst.IP.IsUnspecified() }
