package gate

import (
	"slices"

	"github.com/vishvananda/netlink"
)

// network surveys the kinds of addresses and default routes that the host has.
func network() survey {
	s := survey{}
	for name, family := range map[string]int{"IPv4": netlink.FAMILY_V4, "IPv6": netlink.FAMILY_V6} {
		addresses, err := netlink.AddrList(nil, family)
		s[name+" address"] = present(slices.ContainsFunc(addresses, external), err)
		routes, err := netlink.RouteList(nil, family)
		s[name+" default route"] = present(slices.ContainsFunc(routes, isDefault), err)
	}
	return s
}

func present(found bool, err error) result {
	if !found && err == nil {
		return result{problem: "missing"}
	}
	return result{problem: problem(err)}
}

// external leaves out the addresses of container networks, which are up without any cable.
func external(a netlink.Addr) bool {
	links, err := netlink.LinkList()
	return err == nil && a.IP.IsGlobalUnicast() && slices.ContainsFunc(links, func(link netlink.Link) bool {
		carries := link.Attrs().Index == a.LinkIndex || link.Attrs().MasterIndex == a.LinkIndex
		return carries && slices.Contains([]string{"device", "bond", "vlan"}, link.Type())
	})
}

func isDefault(r netlink.Route) bool { return r.Dst == nil || r.Dst.IP.IsUnspecified() }
