package hostnet

import (
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func network(addresses ...string) *Network {
	eth0 := Interface{Name: "eth0"}
	for _, address := range addresses {
		eth0.Addresses = append(eth0.Addresses, netip.MustParsePrefix(address))
	}
	lo := Interface{Name: "lo", IsLocal: true, Addresses: []netip.Prefix{netip.MustParsePrefix("198.19.53.53/32")}}
	return &Network{Interfaces: []Interface{lo, eth0, {Name: "eth1"}}}
}

func expect(t *testing.T, err error, want, name string) {
	t.Helper()
	if want == "" {
		require.NoError(t, err, name)
	} else {
		require.ErrorContains(t, err, want, name)
	}
}

func TestCheckBridge(t *testing.T) {
	list := func(text string) []netip.Addr { return []netip.Addr{netip.MustParseAddr(text)} }
	n := network("10.0.0.5/24", "2001:db8::5/64")
	n.Gateways, n.Resolvers = append(list("172.31.1.1"), list("fe80::1")...), append(list("10.1.0.2"), list("127.0.0.53")...)
	n.Nodes, n.Clients = list("fd00::9"), list("172.17.3.3")
	for subnet, want := range map[string]string{
		"10.0.0.0/8": "address 10.0.0.5", "2001:db8::/80": "address 2001:db8::5", "172.31.0.0/16": "gateway", "10.1.0.0/24": "DNS server",
		"fd00::/64": "cluster's node", "172.17.0.0/16": "SSH client", "10.0.1.0/24": "", "2001:db8:0:0:1::/80": "", "fe80::/64": "",
	} {
		expect(t, n.CheckBridge(Bridge{Subnet: netip.MustParsePrefix(subnet)}), want, subnet)
	}
	require.NoError(t, n.CheckBridge(Bridge{Device: "eth0", Subnet: netip.MustParsePrefix("10.0.0.0/24")}))
	require.Error(t, n.CheckBridge(Bridge{Device: "eth0", Subnet: netip.MustParsePrefix("10.0.0.0/8")}))
}

func TestABridgeOfTheOwnerOnlyMustNotTakeAnAddress(t *testing.T) {
	n := network("10.0.0.5/24", "10.1.0.5/24")
	n.Interfaces = append(n.Interfaces, Interface{Name: "eth2", Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.0.7/24")}})
	n.Gateways = []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.2.0.1")}
	for bridge, want := range map[[2]string]string{
		{"10.0.0.0/24", "10.0.0.5"}: "",
		{"10.0.0.0/24", "10.0.0.7"}: "",
		{"10.1.0.0/16", "10.1.0.5"}: "",
		{"10.0.0.0/24", "10.0.0.1"}: "would take the address of the node's gateway",
		{"10.2.0.0/24", "10.2.0.9"}: "would hide the node's gateway",
	} {
		b := Bridge{Device: "eth0", Subnet: netip.MustParsePrefix(bridge[0]), Address: netip.MustParseAddr(bridge[1])}
		expect(t, n.CheckBridge(b), want, fmt.Sprint(bridge))
	}
}

func TestSurroundings(t *testing.T) {
	need.Root(t)
	runtime.LockOSThread() // the thread ends with the test
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	add := func(name string, group uint32, text string) int {
		link := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name, Group: group, Flags: net.FlagUp}}
		require.NoError(t, netlink.LinkAdd(link))
		address, err := netlink.ParseAddr(text)
		require.NoError(t, err)
		require.NoError(t, netlink.AddrAdd(link, address))
		return link.Index
	}
	lan, _ := add("lan0", 0, "10.0.0.5/24"), add("docker0", ContainerGroup, "172.17.0.1/16")
	hops := []*netlink.NexthopInfo{{LinkIndex: lan, Gw: net.ParseIP("10.0.0.1")}, {LinkIndex: lan, Gw: net.ParseIP("10.0.0.2")}}
	for destination, route := range map[string]netlink.Route{"192.0.2.0/24": {MultiPath: hops, Table: 7}, "198.51.100.0/24": {Gw: net.ParseIP("172.17.0.2")}} {
		_, route.Dst, _ = net.ParseCIDR(destination)
		require.NoError(t, netlink.RouteAdd(&route))
	}
	n, err := Surroundings(t.TempDir())
	require.NoError(t, err)
	require.Equal(t, "[10.0.0.5/32 10.0.0.1/32 10.0.0.2/32]", fmt.Sprint(n.Vital()))
}
