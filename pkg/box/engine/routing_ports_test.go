package engine_test

import (
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestPortsOutliveAForeignListener(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	const binding = "com.docker.network.bridge.host_binding_ipv4"
	d.network(network.CreateRequest{Name: "lan", Options: map[string]string{binding: "0.0.0.0"}}) // the default, so IPv6 too
	newPeer(t, d.Engine, "", container.HostConfig{NetworkMode: "lan", PortBindings: publishing("5330")}).serve()
	d.stop()
	var foreign net.Listener
	retry(t, func() (err error) { foreign, err = net.Listen("tcp4", ":5330"); return err })
	defer func() { _ = foreign.Close() }()
	d.start()
	for _, protocol := range []string{"tcp", "udp"} {
		must(t, asking(protocol, "127.0.0.1:5330", "any", long)())
		must(t, asking(protocol, "[::1]:5330", "any", long)())
	}
}

func TestPortsAvoidMacvlan(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	neighbour(t, d.Engine, 6)
	d.network(network.CreateRequest{Name: "wire", Driver: "macvlan", Options: map[string]string{"parent": "link6"}})
	p := newPeer(t, d.Engine, "", container.HostConfig{NetworkMode: "wire", PortBindings: publishing("5331")})
	if got := p.Record().Ports[network.MustParsePort("53/tcp")]; len(got) > 0 {
		t.Errorf("published at %v, which leads nowhere", got)
	}
}

func TestBridgesIgnoreRouterAdvertisements(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	n := d.network(network.CreateRequest{Name: "lan"})
	for _, bridge := range []string{"docker0", "br-" + n.ID[:12]} {
		if value, err := os.ReadFile("/proc/sys/net/ipv6/conf/" + bridge + "/accept_ra"); string(value) != "0\n" {
			t.Errorf("%s: accept_ra is %q, %v", bridge, value, err)
		}
	}
}

func TestFailedConnectLeavesNoInterface(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "lan"})
	p := newPeer(t, d.Engine, "", container.HostConfig{})
	if d.Connect(p.Container, "lan", &network.EndpointSettings{DriverOpts: map[string]string{"com.docker.network.endpoint.sysctls": "net.ipv4.conf.IFNAME.missing=1"}}) == nil {
		t.Fatal("a sysctl that does not exist was accepted")
	}
	must(t, p.in(func() error {
		if link, err := netlink.LinkByName("eth1"); err == nil {
			return fmt.Errorf("the container has kept %s", link.Attrs().Name)
		}
		return nil
	}))
}

func TestLeavingTheLastNetworkFreesThePorts(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	host := container.HostConfig{PortBindings: publishing("5332")}
	first := newPeer(t, d.Engine, "", host).serve()
	must(t, d.Disconnect(first.Container, "bridge"))
	if ports := first.Record().Ports; len(ports) > 0 {
		t.Errorf("it still lists %v", ports)
	}
	second := newPeer(t, d.Engine, "", host)
	if d.Connect(first.Container, "bridge", nil) == nil {
		t.Fatal("two containers have one port")
	}
	must(t, d.Disconnect(second.Container, "bridge"))
	must(t, d.Connect(first.Container, "bridge", nil))
	must(t, asking("tcp", "127.0.0.1:5332", "any", long)())
	must(t, asking("tcp", "[::1]:5332", "any", long)())
}
