package netx

import (
	"fmt"
	"strconv"
)

// Names pairs numbers of the kernel with the names that iproute2 gives them.
type Names []Name

// Name is one pair.
type Name struct {
	Number int
	Name   string
}

// Of returns the name of a number, or the number itself.
func (n Names) Of(number int) string {
	for _, pair := range n {
		if pair.Number == number {
			return pair.Name
		}
	}
	return strconv.Itoa(number)
}

// Number is the way back: a name, or any number in decimal, octal or hexadecimal.
func (n Names) Number(text string) (int, error) {
	for _, pair := range n {
		if pair.Name == text {
			return pair.Number, nil
		}
	}
	number, err := strconv.ParseUint(text, 0, 32)
	if err != nil {
		return 0, fmt.Errorf("%q is neither a known name nor a number", text)
	}
	return int(number), nil
}

// Scopes are how far an address or a route reaches (rtnetlink(7)).
func Scopes() Names {
	return Names{{0, "global"}, {200, "site"}, {253, "link"}, {254, "host"}, {255, "nowhere"}}
}

// Tables are the routing tables that have a name.
func Tables() Names { return Names{{255, "local"}, {254, "main"}, {253, "default"}, {0, "unspec"}} }

// RouteProtocols say who made a route.
func RouteProtocols() Names {
	return Names{
		{0, "unspec"}, {1, "redirect"}, {2, "kernel"}, {3, "boot"}, {4, "static"}, {8, "gated"}, {9, "ra"},
		{10, "mrt"}, {11, "zebra"}, {12, "bird"}, {13, "dnrouted"}, {14, "xorp"}, {15, "ntk"}, {16, "dhcp"},
		{18, "keepalived"}, {42, "babel"}, {99, "openr"}, {186, "bgp"}, {187, "isis"}, {188, "ospf"}, {189, "rip"}, {192, "eigrp"},
	}
}

// RouteTypes say what happens to a packet that matches a route.
func RouteTypes() Names {
	return Names{
		{0, "none"}, {1, "unicast"}, {2, "local"}, {3, "broadcast"}, {4, "anycast"}, {5, "multicast"}, {6, "blackhole"},
		{7, "unreachable"}, {8, "prohibit"}, {9, "throw"}, {10, "nat"}, {11, "xresolve"},
	}
}

// AddressProtocols say who gave an interface its address.
func AddressProtocols() Names {
	return Names{{1, "kernel_lo"}, {2, "kernel_ra"}, {3, "kernel_ll"}}
}

// NeighbourStates are bits.
func NeighbourStates() Names {
	return Names{
		{0x01, "INCOMPLETE"}, {0x02, "REACHABLE"}, {0x04, "STALE"}, {0x08, "DELAY"}, {0x10, "PROBE"},
		{0x20, "FAILED"}, {0x40, "NOARP"}, {0x80, "PERMANENT"},
	}
}

// LinkStates are the operational states of RFC 2863 in the kernel's numbering.
func LinkStates() Names {
	return Names{{0, "UNKNOWN"}, {1, "NOTPRESENT"}, {2, "DOWN"}, {3, "LOWERLAYERDOWN"}, {4, "TESTING"}, {5, "DORMANT"}, {6, "UP"}}
}

// LinkTypes are the hardware types of if_arp.h that a server meets.
func LinkTypes() Names {
	return Names{
		{1, "ether"}, {32, "infiniband"}, {280, "can"}, {512, "ppp"}, {768, "ipip"}, {769, "tunnel6"}, {772, "loopback"},
		{776, "sit"}, {778, "gre"}, {801, "ieee802.11"}, {823, "gre6"}, {824, "netlink"}, {65534, "none"}, {65535, "void"},
	}
}
