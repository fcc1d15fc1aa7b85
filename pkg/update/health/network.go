package health

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Connected returns an error, with the next step, if the host has none of the Addresses, or lacks a default route that it needs.
func Connected() error {
	addresses, err := Addresses()
	if err != nil {
		return err
	}
	if len(addresses) == 0 {
		return errors.New("this node has no network address; check the cable, DHCP and /etc/systemd/network, and see 'networkctl'")
	}
	routes, err := netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Table: unix.RT_TABLE_UNSPEC}, netlink.RT_FILTER_TABLE)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return fmt.Errorf("cannot list the routes: %w", err)
	}
	return checkDefaultRoute(os.DirFS("/"), addresses, routes)
}

// Addresses returns those at which other hosts can reach this one. The addresses of loopback, of
// container networks and of VPNs do not count, because they need no cable.
func Addresses() ([]string, error) {
	links, err := netlink.LinkList()
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("cannot list the network interfaces: %w", err)
	}
	addresses, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("cannot list the network addresses: %w", err)
	}
	return reachable(links, addresses), nil
}

func reachable(links []netlink.Link, addresses []netlink.Addr) []string {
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
	var found []string
	for _, a := range addresses {
		if uplinks[a.LinkIndex] && a.IP.IsGlobalUnicast() {
			found = append(found, a.IP.String())
		}
	}
	return found
}
