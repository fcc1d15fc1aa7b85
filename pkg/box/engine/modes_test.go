package engine_test

import (
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

const bridgeOption = "com.docker.network.bridge."

// reaches reports whether a client gets an answer from an address. It waits long only if one is expected.
func (p peer) reaches(address netip.Addr, expected bool) bool {
	wait := brief
	if expected {
		wait = long
	}
	return p.in(asking("tcp", at(address, 53), "any", wait)) == nil
}

func TestGatewayModes(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "clients", Options: map[string]string{bridgeOption + "name": "br-clients"}})
	client := newPeer(t, d.Engine, "", container.HostConfig{NetworkMode: "clients"})
	for name, c := range map[string]struct {
		option, value          string
		published, unpublished bool
	}{
		"nat":         {"default_bridge", "false", false, false},
		"routed":      {"gateway_mode_ipv4", "routed", true, false},
		"unprotected": {"gateway_mode_ipv4", "nat-unprotected", true, true},
		"trusted":     {"trusted_host_interfaces", "eth9:br-clients", true, false},
		"distrusted":  {"trusted_host_interfaces", "eth9", false, false},
	} {
		d.network(network.CreateRequest{Name: name, Options: map[string]string{bridgeOption + c.option: c.value}})
		open := newPeer(t, d.Engine, "", container.HostConfig{NetworkMode: container.NetworkMode(name), PortBindings: publishing("")}).serve()
		address, binding := open.on(name).IPAddress, open.Record().Ports[network.MustParsePort("53/tcp")][0]
		require.Equal(t, name == "routed", binding.HostPort == "", name)
		if name == "routed" {
			d.restart()
		}
		require.Equal(t, c.published, client.reaches(address, c.published), name)

		found, err := d.Find(open.Record().ID)
		require.NoError(t, err)
		require.NoError(t, d.Remove(found, engine.Removal{Force: true}))
		closed := newPeer(t, d.Engine, "", container.HostConfig{NetworkMode: container.NetworkMode(name)}).serve()
		require.Equal(t, address, closed.on(name).IPAddress)
		require.Equal(t, c.unpublished, client.reaches(address, c.unpublished), name)
	}
}

func TestRoutedPortsObeyICC(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	for _, icc := range []bool{true, false} {
		name := fmt.Sprint("icc-", icc)
		d.network(network.CreateRequest{Name: name, Options: map[string]string{bridgeOption + "gateway_mode_ipv4": "routed", bridgeOption + "enable_icc": fmt.Sprint(icc)}})
		server := newPeer(t, d.Engine, "", container.HostConfig{NetworkMode: container.NetworkMode(name), PortBindings: publishing("")}).serve()
		neighbour := newPeer(t, d.Engine, "", container.HostConfig{NetworkMode: container.NetworkMode(name)})
		require.Equal(t, icc, neighbour.reaches(server.on(name).IPAddress, icc), name)
	}
}

func TestNetworksWithoutAGateway(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	pair := &network.IPAM{Config: []network.IPAMConfig{{Subnet: netip.MustParsePrefix("10.79.0.0/31")}}}
	for _, ask := range []network.CreateRequest{
		{Name: "isolated", Internal: true, IPAM: pair, Options: map[string]string{bridgeOption + "gateway_mode_ipv4": "isolated"}},
		{Name: "inhibited", Internal: true, IPAM: pair, Options: map[string]string{bridgeOption + "inhibit_ipv4": "true"}},
		{Name: "parentless", Driver: "macvlan", IPAM: pair},
	} {
		n := d.network(ask)
		host := container.HostConfig{NetworkMode: container.NetworkMode(ask.Name)}
		server := newPeer(t, d.Engine, "", host).serve()
		require.True(t, newPeer(t, d.Engine, "", host).reaches(server.on(ask.Name).IPAddress, true), ask.Name)
		require.False(t, server.on(ask.Name).Gateway.IsValid(), ask.Name)
		d.removeAll()
		_, err := d.Networks.Remove(n.ID)
		require.NoError(t, err)
		_, err = netlink.LinkByName("dm-" + n.ID[:12])
		require.Error(t, err)
	}
	_, err := d.Networks.Create(network.CreateRequest{Name: "open", Options: map[string]string{bridgeOption + "gateway_mode_ipv6": "isolated"}})
	require.ErrorContains(t, err, "internal")
}

func TestLinkOpensPortsWithoutICC(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	d.configure(`{"icc": false}`)
	t.Cleanup(func() { d.removeAll(); d.configure("{}") }) // other tests share the bridge
	config := shell("exec busybox sleep 1000")
	config.ExposedPorts = network.PortSet{network.MustParsePort("53/tcp"): {}}
	server := peer{start(t, d.Engine, "server", container.CreateRequest{Config: config}), t}.serve()
	address := server.on("bridge").IPAddress
	linked := newPeer(t, d.Engine, "linked", container.HostConfig{Links: []string{"server:db"}})
	d.restart()
	require.True(t, linked.reaches(address, true))
	require.Error(t, linked.in(asking("udp", at(address, 53), "any", brief)), "that port is not exposed")
	require.False(t, newPeer(t, d.Engine, "", container.HostConfig{}).reaches(address, false))
	found, err := d.Find("linked")
	require.NoError(t, err)
	require.NoError(t, d.Unlink(found, "db"))
	require.False(t, linked.reaches(address, false))
	require.NotContains(t, string(engine.ReadInside(fmt.Sprintf("/proc/%d/root", linked.Record().PID), "/etc/hosts")), "server")
}

func TestDefaultBridgeCanBeChosen(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	device := func() string {
		n, err := d.Networks.Find("bridge")
		require.NoError(t, err)
		return n.Options[bridgeOption+"name"]
	}
	require.Equal(t, "docker0", device())
	d.configure(`{"bridge": "box0"}`)
	d.configure(`{}`)
	require.Equal(t, "box0", device(), "a data root keeps its bridge")

	lan := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "br-lan"}}
	require.NoError(t, netlink.LinkAdd(lan))
	address, err := netlink.ParseAddr("10.78.0.9/24")
	require.NoError(t, err)
	require.NoError(t, netlink.AddrAdd(lan, address))
	d.configure(`{"bridge": "br-lan", "fixed-cidr": "10.78.0.128/25"}`)
	server := newPeer(t, d.Engine, "", container.HostConfig{PortBindings: publishing("5378")}).serve()
	got := server.on("bridge")
	require.Equal(t, "10.78.0.128 10.78.0.9", got.IPAddress.String()+" "+got.Gateway.String())
	for _, changed := range []string{`{}`, `{"bridge": "none"}`} {
		d.configure(changed)
		require.Equal(t, "br-lan", device(), changed)
		require.Contains(t, fmt.Sprint(d.Warnings()), "not applied while containers run", changed)
		rules, err := exec.Command("nft", "list", "table", "ip", "corebox-box").CombinedOutput()
		require.NoError(t, err, "%s", rules)
		require.Contains(t, string(rules), "br-lan", changed)
		require.NoError(t, asking("tcp", "127.0.0.1:5378", "any", long)(), changed)
	}
	require.Equal(t, "10.78.0.129", newPeer(t, d.Engine, "", container.HostConfig{}).on("bridge").IPAddress.String())
	d.removeAll()

	d.configure(`{"bridge": "none"}`)
	require.Equal(t, "lo", output(t, d.Engine, "ls /sys/class/net | busybox grep -e eth -e lo", container.CreateRequest{}))
	d.configure(`{"bridge": "docker0"}`)
	require.Equal(t, "docker0", device())
	require.NoError(t, netlink.LinkDel(lan), "the host's bridge must stay")
}

func TestPortOnLoopbackIsReachableOnlyThere(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "clients", Options: map[string]string{bridgeOption + "name": "br-others"}})
	client := newPeer(t, d.Engine, "", container.HostConfig{NetworkMode: "clients"})
	for value, option := range map[string]string{"routed": "gateway_mode_ipv4", "nat-unprotected": "gateway_mode_ipv4", "br-others": "trusted_host_interfaces"} {
		d.network(network.CreateRequest{Name: value, Options: map[string]string{bridgeOption + option: value}})
		tcp := network.MustParsePort("53/tcp")
		ports := network.PortMap{tcp: {{HostIP: netip.MustParseAddr("127.0.0.1")}, {HostIP: netip.IPv6Loopback()}}, network.MustParsePort("53/udp"): {{}}}
		server := newPeer(t, d.Engine, "", container.HostConfig{NetworkMode: container.NetworkMode(value), PortBindings: ports}).serve()
		address := server.on(value).IPAddress
		require.False(t, client.reaches(address, false), value)
		d.restart()
		require.NoError(t, client.in(asking("udp", at(address, 53), "any", long)), "%s: its other port", value)
		require.False(t, client.reaches(address, false), value)
		require.Len(t, server.Record().Ports[tcp], 2)
		for _, b := range server.Record().Ports[tcp] {
			require.NoError(t, asking("tcp", net.JoinHostPort(b.HostIP.String(), b.HostPort), "any", long)(), value)
		}
	}
}
