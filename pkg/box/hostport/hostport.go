// Package hostport says who listens on a port of the node, without binding it. boxd and the runner
// of Compose groups must agree on whether a port can be published.
package hostport

import (
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// DNS is the port that a container may publish on all addresses although noded has it on Resolver.
const DNS = 53

// Resolver returns the address of noded's DNS server.
func Resolver() netip.Addr { return netip.AddrFrom4([4]byte{198, 19, 53, 53}) }

// Resolvers returns Resolver, and the address of boxd's DNS server for the containers on the host's network.
func Resolvers() []netip.Addr {
	return []netip.Addr{Resolver(), netip.AddrFrom4([4]byte{127, 0, 0, 11})}
}

// Listeners returns the addresses on which a port is taken, except Resolvers. If the kernel does not say, there are none.
func Listeners(udp bool, port uint16) []netip.Addr { return AllListeners(udp)[port] }

// AllListeners returns the Listeners of each port. It costs as much as asking for one.
func AllListeners(udp bool) map[uint16][]netip.Addr {
	addresses := map[uint16][]netip.Addr{}
	list := netlink.SocketDiagTCP
	if udp {
		list = netlink.SocketDiagUDP
	}
	v4, _ := list(unix.AF_INET)
	v6, _ := list(unix.AF_INET6)
	for _, socket := range slices.Concat(v4, v6) {
		address, _ := netip.AddrFromSlice(socket.ID.Source) // the kernel's is valid
		if socket.ID.DestinationPort == 0 && !slices.Contains(Resolvers(), address.Unmap()) {
			addresses[socket.ID.SourcePort] = append(addresses[socket.ID.SourcePort], address.Unmap())
		}
	}
	return addresses
}
