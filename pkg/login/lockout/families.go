package lockout

import (
	"net/netip"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
)

// families is a set of IP versions.
type families uint8

const (
	ipv4 families = 1 << iota
	ipv6
)

func familyOf(address netip.Addr) families {
	if address.Is4() {
		return ipv4
	}
	return ipv6
}

func hasOtherNodes(n *hostnet.Network) bool {
	return slices.ContainsFunc(n.Nodes, func(a netip.Addr) bool { return !n.IsOwn(a) })
}

// arrivingFamilies returns the IP versions in which a connection can arrive on the interfaces of a rule. n may be nil.
func arrivingFamilies(n *hostnet.Network, r rules.Rule) (found families) {
	if n == nil {
		return ipv4 | ipv6
	}
	for _, i := range n.Interfaces {
		if i.IsLocal || !r.IsOn(i.Name) {
			continue
		}
		for _, address := range i.Addresses {
			found |= familyOf(address.Addr())
		}
	}
	if found == 0 && r.Interface == "" { // DHCP has not finished
		return ipv4 | ipv6
	}
	return found
}

// reaches reports whether a listener has an address on the network. n may be nil.
func reaches(n *hostnet.Network, s listener) bool {
	if n != nil && s.address.IsValid() {
		return n.IsOwn(s.address)
	}
	return arrivingFamilies(n, rules.Rule{})&s.families != 0
}
