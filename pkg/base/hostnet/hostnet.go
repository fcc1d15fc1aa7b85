// Package hostnet reads the network around a node: its interfaces, gateways and resolvers, the other nodes,
// and the clients that have logged in. It also says whether a new bridge would hide one of those.
// Its functions take the node's root directory, and ask the network namespace of the calling thread.
//
// sshd imports it, so it uses no netlink library, which every login would have to initialise.
package hostnet

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Network is what a node has, and what it must reach. It leaves out the bridges that boxd has
// created, and the hosts behind them.
type Network struct {
	Interfaces []Interface
	Nodes      []netip.Addr // of its cluster, which may include its own

	// Only CheckBridge and Vital need these.
	Gateways, Resolvers, Clients []netip.Addr
}

// An Interface has addresses with the lengths of their subnets. It has none of loopback, and no link-local ones of IPv6.
type Interface struct {
	Name      string
	Addresses []netip.Prefix
	IsLocal   bool // it only holds addresses, as lo and a dummy do: no connection arrives on it
}

// InterfaceOf returns the interface that has an address.
func (n *Network) InterfaceOf(address netip.Addr) (Interface, bool) {
	for _, i := range n.Interfaces {
		if slices.ContainsFunc(i.Addresses, func(p netip.Prefix) bool { return p.Addr() == address }) {
			return i, true
		}
	}
	return Interface{}, false
}

// IsOwn reports whether one of the interfaces has an address.
func (n *Network) IsOwn(address netip.Addr) bool {
	_, found := n.InterfaceOf(address)
	return found
}

// A vital is an address that no bridge may hide.
type vital struct {
	address netip.Addr
	role    string
}

func (n *Network) vitals() (all []vital) {
	for _, i := range n.Interfaces {
		for _, address := range i.Addresses {
			all = append(all, vital{address.Addr(), "the node's address"})
		}
	}
	add := func(role string, addresses []netip.Addr) {
		for _, address := range addresses {
			if isRouted := !address.IsLoopback() && (address.Is4() || !address.IsLinkLocalUnicast()); isRouted {
				all = append(all, vital{address, role})
			}
		}
	}
	add("the node's gateway", n.Gateways)
	add("the node's DNS server", n.Resolvers)
	add("the cluster's node", n.Nodes)
	add("the SSH client", n.Clients)
	return all
}

// Vital returns the addresses that a subnet must avoid, each as a prefix of its full length.
func (n *Network) Vital() []netip.Prefix {
	return lists.Map(n.vitals(), func(v vital) netip.Prefix { return netip.PrefixFrom(v.address, v.address.BitLen()) })
}

// A Bridge is a subnet in which the node is about to get an address.
type Bridge struct {
	Device  string // may be empty
	Subnet  netip.Prefix
	Address netip.Addr // the node's; the zero value if it is not known
}

// CheckBridge returns what a bridge would hide, or nil. A bridge of the owner that is in the subnet already
// gets no new route, so it only must not take the address of another host.
func (n *Network) CheckBridge(b Bridge) error {
	isInSubnet := slices.ContainsFunc(n.Interfaces, func(i Interface) bool {
		return i.Name == b.Device && slices.ContainsFunc(i.Addresses, func(p netip.Prefix) bool {
			return p.Bits() <= b.Subnet.Bits() && p.Overlaps(b.Subnet)
		})
	})
	for _, v := range n.vitals() {
		holder, isOwn := n.InterfaceOf(v.address)
		switch {
		case isOwn && holder.Name == b.Device:
		case !isInSubnet && b.Subnet.Contains(v.address):
			return fmt.Errorf("the subnet %v would hide %s %v", b.Subnet, v.role, v.address)
		case v.address == b.Address && !isOwn:
			return fmt.Errorf("the bridge %s would take the address of %s %v", b.Device, v.role, v.address)
		}
	}
	return nil
}
