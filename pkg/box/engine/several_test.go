package engine_test

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// gateway returns that of the container's IPv4 default route.
func (p peer) gateway() (gateway string) {
	must(p.t, p.in(func() error {
		routes, err := netlink.RouteGet(net.ParseIP("203.0.113.1")) // sends nothing
		if err == nil {
			gateway = routes[0].Gw.String()
		}
		return err
	}))
	return gateway
}

func (p peer) resolve(name string) (addresses []string) {
	must(p.t, p.in(func() error {
		answer, _, err := (&dns.Client{Timeout: long}).Exchange(new(dns.Msg).SetQuestion(name+".", dns.TypeA), "127.0.0.11:53")
		if err != nil {
			return err
		}
		for _, record := range answer.Answer {
			addresses = append(addresses, record.(*dns.A).A.String())
		}
		return nil
	}))
	return addresses
}

func peerOn(t *testing.T, e *engine.Engine, name string, s *network.EndpointSettings) peer {
	t.Helper()
	return peer{start(t, e, "", container.CreateRequest{
		Config: shell("exec sleep 1000"), HostConfig: &container.HostConfig{NetworkMode: container.NetworkMode(name)},
		NetworkingConfig: &network.NetworkingConfig{EndpointsConfig: map[string]*network.EndpointSettings{name: s}},
	}), t}
}

func subnets(prefixes ...string) *network.IPAM {
	ipam := &network.IPAM{}
	for _, prefix := range prefixes {
		ipam.Config = append(ipam.Config, network.IPAMConfig{Subnet: netip.MustParsePrefix(prefix)})
	}
	return ipam
}

// The default route, published ports and DNS use the same network, whatever the order of connecting.
func TestPreferredNetwork(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	db := map[string]string{}
	for _, name := range []string{"a-closed", "b", "c", "d"} {
		d.network(network.CreateRequest{Name: name, Internal: name == "a-closed"})
		db[name] = peerOn(t, d.Engine, name, &network.EndpointSettings{Aliases: []string{"db"}}).on(name).IPAddress.String()
	}
	client := neighbour(t, d.Engine, 21)
	strict := map[string]string{"net.ipv4.conf.all.rp_filter": "1"} // drops what comes in on another network
	app := newPeer(t, d.Engine, "app", container.HostConfig{NetworkMode: "c", PortBindings: publishing("5330"), Sysctls: strict}).serve()
	expect := func(name string) {
		t.Helper()
		if got, want := app.gateway(), app.on(name).Gateway.String(); got != want {
			t.Errorf("the gateway is %s, want %s of %s", got, want, name)
		}
		if got := strings.Join(app.resolve("db"), " "); got != db[name] {
			t.Errorf("db is %s, want %s on %s", got, db[name], name)
		}
		must(t, client.in(asking("tcp", "10.21.0.1:5330", "any", long)))
	}
	must(t, d.Connect(app.Container, "a-closed", nil))
	expect("c")
	must(t, d.Connect(app.Container, "b", nil))
	expect("b")
	must(t, d.Connect(app.Container, "d", &network.EndpointSettings{GwPriority: 1}))
	expect("d")
	if got := strings.Join(app.resolve("DB.c"), " "); got != db["c"] {
		t.Errorf("db.c is %s, want %s", got, db["c"])
	}
	d.restart()
	var err error
	app.Container, err = d.Find("app")
	must(t, err)
	expect("d")
	must(t, d.Disconnect(app.Container, "d"))
	expect("b")
}

func TestSeveralSubnets(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "two", IPAM: subnets("10.22.0.0/30", "10.22.1.0/24")})
	fixed := func(address string) *network.EndpointSettings {
		return &network.EndpointSettings{IPAMConfig: &network.EndpointIPAMConfig{IPv4Address: netip.MustParseAddr(address)}}
	}
	for _, test := range []struct {
		ask              *network.EndpointSettings
		address, gateway string
	}{{fixed("10.22.1.9"), "10.22.1.9", "10.22.1.1"}, {nil, "10.22.0.2", "10.22.0.1"}, {nil, "10.22.1.2", "10.22.1.1"}} {
		p := peerOn(t, d.Engine, "two", test.ask)
		if got := p.on("two").IPAddress.String(); got != test.address || p.gateway() != test.gateway {
			t.Errorf("%s via %s, want %s via %s", got, p.gateway(), test.address, test.gateway)
		}
	}
	other := newPeer(t, d.Engine, "", container.HostConfig{})
	for _, address := range []string{"10.22.2.1", "10.22.1.9", "10.22.1.0", "10.22.1.255"} {
		if d.Connect(other.Container, "two", fixed(address)) == nil {
			t.Fatalf("a container got %s", address)
		}
	}
	if _, err := d.Networks.Create(network.CreateRequest{Name: "overlap", IPAM: subnets("10.23.0.0/16", "10.23.1.0/24")}); err == nil {
		t.Error("a network has subnets that overlap")
	}
}

// An address passes to a container with another MAC address, and a kept MAC address stays unique.
func TestAddressChangesHands(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "apps", EnableIPv6: new(true)})
	client := peerOn(t, d.Engine, "apps", nil)
	var before *network.EndpointSettings
	for range 2 {
		server := peerOn(t, d.Engine, "apps", nil).serve()
		now := server.on("apps")
		if before != nil && (now.IPAddress != before.IPAddress || now.MacAddress.String() == before.MacAddress.String()) {
			t.Fatalf("%s at %s follows %s at %s", now.MacAddress, now.IPAddress, before.MacAddress, before.IPAddress)
		}
		for _, address := range []netip.Addr{now.IPAddress, now.GlobalIPv6Address} {
			current := func() error { return noOtherMAC(address, now.MacAddress.String()) }
			must(t, current())
			must(t, client.in(current))
			must(t, asking("tcp", at(address, 53), "any", long)())
			must(t, client.in(asking("tcp", at(address, 53), "any", long)))
		}
		before = now
		must(t, d.Remove(server.Container, engine.Removal{Force: true}))
	}
}

func noOtherMAC(address netip.Addr, mac string) error {
	neighbours, err := netlink.NeighList(0, netlink.FAMILY_ALL)
	for _, n := range neighbours {
		if n.IP.Equal(address.AsSlice()) && len(n.HardwareAddr) > 0 && n.HardwareAddr.String() != mac {
			return fmt.Errorf("%s is still known at %s, not %s", address, n.HardwareAddr, mac)
		}
	}
	return err
}

func iptables(t *testing.T, line string) string {
	t.Helper()
	out, err := exec.Command("/usr/sbin/iptables-nft", strings.Fields(line)...).CombinedOutput()
	if err != nil {
		t.Fatalf("iptables %s: %v: %s", line, err, out)
	}
	return string(out)
}

// Rules as wg-quick and libvirt add them let traffic through, and open nothing of the containers.
func TestIptablesLiftsTheDrop(t *testing.T) {
	need.Long(t)
	need.Root(t)
	must(t, os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("0"), 0))
	d := newDaemon(t, enginetest.Config(t))
	neighbour(t, d.Engine, 24).serve()
	client := neighbour(t, d.Engine, 25)
	hidden := newPeer(t, d.Engine, "", container.HostConfig{}).serve()
	blocked := func(address string) {
		t.Helper()
		if client.in(asking("udp", address, "any", brief)) == nil {
			t.Errorf("the host routes to %s", address)
		}
	}
	blocked("10.24.0.2:53")
	t.Cleanup(func() { iptables(t, "-F FORWARD") })
	iptables(t, "-A FORWARD -s 10.25.0.0/24 -j ACCEPT")
	iptables(t, "-A FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT")
	d.restart()
	must(t, client.in(asking("udp", "10.24.0.2:53", "any", long)))
	blocked(at(hidden.on("bridge").IPAddress, 53))
	if rules := iptables(t, "-S"); strings.Count(rules, "-j COREBOX-FORWARD") != 1 || !strings.Contains(rules, "-P FORWARD DROP") {
		t.Errorf("iptables lists:\n%s", rules)
	}
	iptables(t, "-P FORWARD ACCEPT")
	d.restart()
	if rules := iptables(t, "-S"); !strings.Contains(rules, "-P FORWARD ACCEPT") {
		t.Errorf("the administrator's policy is gone:\n%s", rules)
	}
	must(t, d.Networks.AllowRouting())
	if rules := iptables(t, "-S"); strings.Contains(rules, "-j COREBOX-FORWARD") {
		t.Errorf("with routing allowed, iptables lists:\n%s", rules)
	}
}
