package network

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	api "github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
)

// fill adds networks until the pools have no subnet left, and checks that FreeSubnets has foreseen each step.
func fill(t *testing.T, h testHost) (subnets []netip.Prefix) {
	for free := h.FreeSubnets(); free > 0; free-- {
		one := &api.Network{ID: fmt.Sprint(free), EnableIPv4: true}
		require.NoError(t, h.addresses(one, nil))
		require.False(t, overlapsAny(one.IPAM.Config[0].Subnet, subnets))
		subnets, h.all[one.ID] = append(subnets, one.IPAM.Config[0].Subnet), one
	}
	require.Zero(t, h.FreeSubnets())
	require.ErrorContains(t, h.addresses(&api.Network{EnableIPv4: true}, nil), "fully subnetted")
	return subnets
}

func TestTheDefaultPoolsHaveEightNetworksForEachApplication(t *testing.T) {
	subnets := fill(t, newTestHost(t, Config{}, families{}, "172.17.0.0/16"))
	require.GreaterOrEqual(t, len(subnets), 8*64)
	require.Equal(t, "172.18.0.0/16", subnets[0].String(), "as with Docker")
}

func TestPoolsThatOverlapCountOnce(t *testing.T) {
	pools := []Pool{{netip.MustParsePrefix("10.9.0.0/23"), 24}, {netip.MustParsePrefix("10.9.0.0/22"), 24}}
	require.Len(t, fill(t, newTestHost(t, Config{Pools: pools}, families{}, "10.9.3.128/25")), 3)
}

// onLAN gives a host an uplink of both families, a resolver, and other nodes.
func onLAN(t *testing.T, config Config) testHost {
	h := newTestHost(t, config, families{})
	uplink := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "lan0", Flags: net.FlagUp}}
	require.NoError(t, netlink.LinkAdd(uplink))
	for _, address := range []string{"10.77.0.11/24", "fd77::11/64"} {
		require.NoError(t, netlink.AddrAdd(uplink, &netlink.Addr{IPNet: ipNet(netip.MustParsePrefix(address)), Flags: unix.IFA_F_NODAD}))
	}
	for _, gateway := range []string{"10.77.0.1", "fd77::1:1"} {
		require.NoError(t, netlink.RouteAdd(&netlink.Route{LinkIndex: uplink.Index, Gw: net.ParseIP(gateway)}))
	}
	h.root.Write("/etc/resolv.conf", "nameserver 172.17.0.2\n")
	h.root.Write(hostnet.NodesFile, "172.18.5.5\nfd88::12\n")
	return h
}

func TestABridgeMustNotHideTheNetwork(t *testing.T) {
	h := onLAN(t, Config{})
	for _, c := range []struct{ driver, device, subnet, gateway, want string }{
		{"bridge", "", "10.77.0.0/24", "", "the node's address 10.77.0.11"},
		{"bridge", "", "10.77.0.0/29", "", "the node's gateway 10.77.0.1"},
		{"bridge", "", "fd77::1:0/112", "", "the node's gateway fd77::1:1"},
		{"bridge", "", "172.17.0.0/24", "", "DNS server 172.17.0.2"},
		{"bridge", "", "172.18.0.0/16", "", "node 172.18.5.5"},
		{"bridge", "", "fd88::/64", "", "node fd88::12"},
		{"bridge", "", "10.78.0.0/24", "", ""},
		{"bridge", "lan0", "10.77.0.0/24", "10.77.0.11", ""},
		{"bridge", "lan0", "10.77.0.0/24", "", "would take the address of the node's gateway"},
		{"macvlan", "", "10.77.0.0/24", "", ""},
		{"ipvlan", "", "10.77.0.0/24", "", ""},
	} {
		gateway, _ := netip.ParseAddr(c.gateway)
		one := &api.Network{Driver: c.driver, Options: map[string]string{optionName: c.device}}
		err := h.addresses(one, &api.IPAM{Config: []api.IPAMConfig{{Subnet: netip.MustParsePrefix(c.subnet), Gateway: gateway}}})
		if c.want == "" {
			require.NoError(t, err, c)
		} else {
			require.ErrorContains(t, err, c.want, c)
		}
	}
}

func TestChosenSubnetsHideNothing(t *testing.T) {
	h := onLAN(t, Config{Pools: append(defaultPools(), Pool{netip.MustParsePrefix("fd88::/48"), 64})})
	one := &api.Network{ID: strings.Repeat("0", 64), Driver: "bridge", EnableIPv4: true, EnableIPv6: true}
	require.NoError(t, h.addresses(one, nil))
	require.Equal(t, "172.19.0.0/16 fd88:0:0:1::/64", fmt.Sprint(one.IPAM.Config[0].Subnet, " ", one.IPAM.Config[1].Subnet))
}

func TestTheDefaultBridgeKeepsItsSubnetUnlessTheNewOneIsSafe(t *testing.T) {
	db, err := bbolt.Open(t.TempDir()+"/db", 0o600, nil)
	require.NoError(t, err)
	defer func() { _ = db.Close() }()
	h := onLAN(t, Config{})
	start := func(bip netip.Prefix) (subnet, warnings string) {
		n, err := OpenWith(db, Config{Bridge: Bridge{Address: bip}, NoFirewall: true}, h.log)
		require.NoError(t, err)
		require.NoError(t, n.configureBridge())
		one, err := n.Find("bridge")
		require.NoError(t, err)
		return one.IPAM.Config[0].Subnet.String(), fmt.Sprint(n.warnings)
	}
	for range 2 { // a new data root, and one that exists
		subnet, warnings := start(netip.MustParsePrefix("10.77.0.200/24"))
		require.Equal(t, "172.19.0.0/16", subnet)
		require.Contains(t, warnings, "would hide the node's address")
	}
	h.root.Write(hostnet.NodesFile, "172.19.5.5\n")
	subnet, warnings := start(netip.Prefix{})
	require.Equal(t, "172.19.0.0/16 []", subnet+" "+warnings, "what exists stays")
}
