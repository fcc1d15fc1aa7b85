package network

import (
	"net"

	api "github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
)

const (
	ethernetMTU = 1500
	minIPv6MTU  = 1280
)

// endpointMTU returns the MTU of a container's interface, or 0 for the kernel's default.
// Unless the network has an MTU of its own, a container on a bridge sends nothing larger than
// the host can send on. The bridge takes the lowest MTU of its ports by itself.
func endpointMTU(one *api.Network) int {
	routedByHost := one.Driver == "bridge" && !one.Internal && one.Options[optionKeep] == ""
	if mtu(one) != 0 || !routedByHost {
		return mtu(one)
	}
	uplink := uplinkMTU()
	if uplink == 0 || uplink >= ethernetMTU {
		return 0
	}
	return max(uplink, minIPv6MTU)
}

// uplinkMTU returns the MTU of the host's default route, or 0 if there is none.
func uplinkMTU() int {
	// Addresses for documentation (RFC 5737, RFC 3849) stand for any. Nothing is sent to them.
	for _, anywhere := range []string{"203.0.113.254", "2001:db8:ffff::1"} {
		routes, err := netlink.RouteGet(net.ParseIP(anywhere))
		if err != nil || len(routes) == 0 {
			continue
		}
		if routes[0].MTU != 0 {
			return routes[0].MTU
		}
		link, err := netlink.LinkByIndex(routes[0].LinkIndex)
		if err == nil {
			return link.Attrs().MTU
		}
	}
	return 0
}
