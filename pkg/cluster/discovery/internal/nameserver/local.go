package nameserver

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// AddAddress puts an IPv4 address on the loopback device. With host scope the kernel never
// picks it as the source of other traffic, and containers still reach it through their gateway.
func AddAddress(address netip.Addr) error {
	lo, err := netlink.LinkByName("lo")
	if err == nil {
		err = netlink.AddrReplace(lo, &netlink.Addr{IPNet: &net.IPNet{IP: address.AsSlice(), Mask: net.CIDRMask(32, 32)}, Scope: unix.RT_SCOPE_HOST})
	}
	if err != nil {
		return fmt.Errorf("cannot add %s to lo: %w", address, err)
	}
	return nil
}

// Locals tells clients on this node from those on other hosts.
type Locals struct {
	Own netip.Addr // at which other nodes reach this one

	mu    sync.Mutex
	known map[netip.Addr]bool
	since time.Time
}

// Contains reports whether a response to client stays on this node: the address is the
// node's own, or directly behind a link that leads only to containers.
func (l *Locals) Contains(client netip.Addr) bool {
	l.mu.Lock()
	if time.Since(l.since) > 5*time.Second || len(l.known) > 4096 {
		l.known, l.since = map[netip.Addr]bool{}, time.Now()
	}
	local, found := l.known[client]
	l.mu.Unlock()
	if found {
		return local
	}
	local, err := l.lookup(client)
	if err == nil {
		l.mu.Lock()
		l.known[client] = local
		l.mu.Unlock()
	}
	return local
}

func (l *Locals) lookup(client netip.Addr) (bool, error) {
	routes, err := netlink.RouteGet(client.AsSlice())
	if err != nil || len(routes) == 0 {
		return false, err
	}
	route := routes[0]
	if route.Type == unix.RTN_LOCAL {
		return true, nil
	}
	if route.Gw != nil || route.Via != nil {
		return false, nil
	}
	link, err := netlink.LinkByIndex(route.LinkIndex)
	if err != nil {
		return false, err
	}
	if link.Type() != "veth" && link.Type() != "bridge" {
		return false, nil
	}
	addresses, err := netlink.AddrList(link, netlink.FAMILY_ALL)
	if err != nil {
		return false, err
	}
	for _, address := range addresses { // the uplink of a node that is itself in a container
		if a, _ := netip.AddrFromSlice(address.IP); a.Unmap() == l.Own {
			return false, nil
		}
	}
	links, err := netlink.LinkList()
	if err != nil {
		return false, err
	}
	return !slices.ContainsFunc(links, func(port netlink.Link) bool {
		return port.Attrs().MasterIndex == route.LinkIndex && port.Type() != "veth"
	}), nil
}
