package health

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
)

// Connected returns an error, with the next step, if no other host can reach this one. The addresses
// of loopback, of container networks and of VPNs do not count, because they need no cable.
func Connected() error {
	links, err := netlink.LinkList()
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return fmt.Errorf("cannot list the network interfaces: %w", err)
	}
	addresses, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return fmt.Errorf("cannot list the network addresses: %w", err)
	}
	if !connected(links, addresses) {
		return errors.New("this node has no network address; check the cable, DHCP and /etc/systemd/network, and see 'networkctl'")
	}
	return nil
}

func connected(links []netlink.Link, addresses []netlink.Addr) bool {
	uplinks := map[int]bool{}
	for _, link := range links {
		a := link.Attrs()
		up := a.Flags&(net.FlagRunning|net.FlagLoopback) == net.FlagRunning
		// A node that is itself a container has a virtual eth0.
		card := strings.HasPrefix(a.Name, "eth") || slices.Contains([]string{"device", "bond", "vlan", "ipoib", "macvlan", "ipvlan"}, link.Type())
		if up && card {
			uplinks[a.Index], uplinks[a.MasterIndex] = true, true
		}
	}
	return slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return uplinks[a.LinkIndex] && a.IP.IsGlobalUnicast() })
}
