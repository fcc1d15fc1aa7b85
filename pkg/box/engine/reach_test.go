package engine_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A peer is a container that does nothing; tests open sockets in its network.
type peer struct {
	*engine.Container
	t *testing.T
}

func newPeer(t *testing.T, e *engine.Engine, name string, host container.HostConfig) peer {
	t.Helper()
	return peer{start(t, e, name, container.CreateRequest{Config: shell("exec busybox sleep 1000"), HostConfig: &host}), t}
}

func (p peer) in(do func() error) error {
	return thread.Run(func() error {
		ns, err := netns.GetFromPid(p.Record().PID)
		if err == nil {
			defer ns.Close()
			err = netns.Set(ns)
		}
		if err != nil {
			p.t.Error(err)
			return err
		}
		return do()
	})
}

func (p peer) on(name string) *network.EndpointSettings { return p.Record().Networks[name] }

// serve makes it a name server, over UDP and TCP, that has an empty answer for everything.
func (p peer) serve() peer {
	p.t.Helper()
	must(p.t, p.in(func() error { return serveNames(p.t, ":53") }))
	return p
}

func serveNames(t *testing.T, address string) error {
	packets, err := net.ListenPacket("udp", address)
	if err != nil {
		return err
	}
	stream, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	t.Cleanup(func() { packets.Close(); stream.Close() })
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) { w.WriteMsg(new(dns.Msg).SetReply(q)) })
	go dns.ActivateAndServe(nil, packets, handler)
	go dns.ActivateAndServe(stream, nil, handler)
	return nil
}

// asking returns a function that fails unless a name server knows a name in time.
func asking(protocol, server, name string, wait time.Duration) func() error {
	return func() error {
		answer, _, err := (&dns.Client{Net: protocol, Timeout: wait}).Exchange(new(dns.Msg).SetQuestion(name+".", dns.TypeA), server)
		if err == nil && answer.Rcode != dns.RcodeSuccess {
			err = fmt.Errorf("%s at %s: %s", name, server, dns.RcodeToString[answer.Rcode])
		}
		return err
	}
}

// How long an answer may take that is to come, and how long one is awaited that is not.
const long, brief = 20 * time.Second, 500 * time.Millisecond

func at(address netip.Addr, port uint16) string { return netip.AddrPortFrom(address, port).String() }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// withNetworks returns an engine that has them until the test ends.
func withNetworks(t *testing.T, networks ...network.CreateRequest) *engine.Engine {
	t.Helper()
	e := enginetest.Start(t)
	for _, ask := range networks {
		_, err := e.Networks.Create(ask)
		must(t, err)
	}
	return e
}

func publishing(port string) network.PortMap {
	return network.PortMap{network.MustParsePort("53/tcp"): {{HostPort: port}}, network.MustParsePort("53/udp"): {{HostPort: port}}}
}

// TestPublished reaches a container's port by both protocols and both families: from the machine,
// from another network, and from itself.
func TestPublished(t *testing.T) {
	e := withNetworks(t, network.CreateRequest{Name: "six", EnableIPv6: new(true)}, network.CreateRequest{Name: "far", EnableIPv6: new(true)})
	ports := publishing("5300")
	for port := 20000; port < 21000; port++ { // a range, as clients send it
		ports[network.MustParsePort(fmt.Sprint(port))] = []network.PortBinding{{HostPort: fmt.Sprint(port)}}
	}
	server := newPeer(t, e, "server", container.HostConfig{NetworkMode: "six", PortBindings: ports}).serve()
	client := newPeer(t, e, "client", container.HostConfig{NetworkMode: "far"})
	for _, protocol := range []string{"tcp", "udp"} {
		for _, machine := range []netip.Addr{client.on("far").Gateway, client.on("far").IPv6Gateway} {
			ask := asking(protocol, at(machine, 5300), "any", long)
			must(t, ask())
			must(t, client.in(ask))
			must(t, server.in(ask))
		}
	}
	if client.in(asking("udp", at(server.on("six").IPAddress, 53), "any", brief)) == nil {
		t.Error("a container was reached from another network, past its published port")
	}
	must(t, e.Connect(server.Container, "bridge", nil))
	must(t, e.Disconnect(server.Container, "six"))
	must(t, client.in(asking("tcp", at(client.on("far").Gateway, 5300), "any", long))) // port and way out have followed
}

// TestSenderFromBefore sends to a UDP port before and after a container has it, from one socket.
func TestSenderFromBefore(t *testing.T) {
	e := enginetest.Start(t)
	conn, err := net.ListenPacket("udp4", "127.0.0.1:0")
	must(t, err)
	defer conn.Close()
	question, err := new(dns.Msg).SetQuestion("any.", dns.TypeA).Pack()
	must(t, err)
	port := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 5301}
	conn.WriteTo(question, port)
	newPeer(t, e, "server", container.HostConfig{PortBindings: publishing("5301")}).serve()
	conn.WriteTo(question, port)
	conn.SetDeadline(time.Now().Add(long))
	_, _, err = conn.ReadFrom(question)
	must(t, err)
}

// TestLoopbackStaysLocal sends packets for 127.0.0.1 from a container to the machine, as anybody
// can who has raw sockets.
func TestLoopbackStaysLocal(t *testing.T) {
	e := enginetest.Start(t)
	must(t, serveNames(t, "127.0.0.1:5302"))
	ask := asking("udp", "127.0.0.1:5302", "any", brief)
	p := newPeer(t, e, "intruder", container.HostConfig{})
	must(t, p.in(func() error {
		lo, err := netlink.LinkByName("lo")
		if err != nil {
			return err
		}
		own, _ := netlink.ParseAddr("127.0.0.1/8")
		return errors.Join(netlink.AddrDel(lo, own), os.WriteFile("/proc/sys/net/ipv4/conf/all/route_localnet", []byte("1"), 0))
	}))
	if p.in(ask) == nil {
		t.Error("a container has reached what listens on the machine's 127.0.0.1")
	}
}

func TestNeighbours(t *testing.T) {
	need.Long(t)
	need.Root(t)
	parent := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "wire"}, PeerName: "switch"}
	must(t, netlink.LinkAdd(parent))
	defer netlink.LinkDel(parent)
	must(t, errors.Join(netlink.LinkSetUp(parent), netlink.LinkSetUp(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "switch"}})))
	e := withNetworks(t,
		network.CreateRequest{Name: "macvlan", Driver: "macvlan", Options: map[string]string{"parent": "wire"}},
		network.CreateRequest{Name: "internal", Internal: true},
		network.CreateRequest{Name: "isolated", Options: map[string]string{"com.docker.network.bridge.enable_icc": "false"}})
	for name, wait := range map[string]time.Duration{"macvlan": long, "internal": long, "isolated": brief} {
		host := container.HostConfig{NetworkMode: container.NetworkMode(name)}
		server, client := newPeer(t, e, "", host).serve(), newPeer(t, e, "", host)
		if err := client.in(asking("tcp", at(server.on(name).IPAddress, 53), "any", wait)); (err == nil) != (wait == long) {
			t.Errorf("on the network %s: %v", name, err)
		}
	}
}

// TestEmbeddedNames asks the engine's name server, also while containers end.
func TestEmbeddedNames(t *testing.T) {
	const embedded = "127.0.0.11:53"
	e := withNetworks(t, network.CreateRequest{Name: "lan"})
	server := newPeer(t, e, "Server", container.HostConfig{NetworkMode: "lan"}).serve()
	client := newPeer(t, e, "client", container.HostConfig{DNS: []netip.Addr{server.on("lan").IPAddress}})
	must(t, e.Connect(client.Container, "lan", nil))
	if text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/root/etc/resolv.conf", client.Record().PID)); !strings.Contains(string(text), "127.0.0.11") {
		t.Errorf("after a connect resolv.conf is %q", text)
	}
	for _, protocol := range []string{"udp", "tcp"} {
		must(t, client.in(asking(protocol, embedded, "only.its.server.knows", long)))
		must(t, server.in(asking(protocol, embedded, "CLIENT.lan", long)))
	}
	var conn *dns.Conn
	must(t, client.in(func() (err error) { conn, err = dns.Dial("udp", embedded); return err }))
	defer conn.Close()
	go func() {
		for conn.WriteMsg(new(dns.Msg).SetQuestion("server.", dns.TypeA)) == nil {
		}
	}()
	must(t, e.Remove(client.Container, engine.Removal{Force: true}))
}
