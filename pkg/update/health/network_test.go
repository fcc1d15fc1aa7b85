package health

import (
	"net"
	"testing"

	"github.com/vishvananda/netlink"
)

func TestWhichAddressesCount(t *testing.T) {
	up := func(index, master int, name string) netlink.LinkAttrs {
		return netlink.LinkAttrs{Index: index, MasterIndex: master, Name: name, Flags: net.FlagUp | net.FlagRunning}
	}
	links := []netlink.Link{
		&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1, Name: "lo", Flags: net.FlagUp | net.FlagRunning | net.FlagLoopback}},
		&netlink.Device{LinkAttrs: up(2, 0, "ens3")},
		&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 3, Name: "ens4", Flags: net.FlagUp}},
		&netlink.Bridge{LinkAttrs: up(4, 0, "box0")}, &netlink.Veth{LinkAttrs: up(5, 4, "veth1")},
		&netlink.Bridge{LinkAttrs: up(6, 0, "br0")}, &netlink.Bond{LinkAttrs: up(7, 6, "bond0")},
		&netlink.Wireguard{LinkAttrs: up(8, 0, "wg0")}, &netlink.Veth{LinkAttrs: up(9, 0, "eth0")},
	}
	for _, c := range []struct {
		link    int
		address string
		want    bool
	}{
		{1, "198.19.53.53", false}, {2, "192.0.2.1", true}, {2, "2001:db8::1", true}, {2, "fe80::1", false}, {2, "169.254.1.1", false},
		{3, "192.0.2.1", false}, {4, "172.17.0.1", false}, {6, "192.0.2.1", true}, {8, "10.0.0.1", false}, {9, "10.0.0.1", true},
	} {
		address := netlink.Addr{IPNet: &net.IPNet{IP: net.ParseIP(c.address)}, LinkIndex: c.link}
		if got := reachable(links, []netlink.Addr{address}); (len(got) > 0) != c.want {
			t.Errorf("%s on %s: %v", c.address, links[c.link-1].Attrs().Name, got)
		}
	}
}
