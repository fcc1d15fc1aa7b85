package engine_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

const serve = "while :; do echo hello | busybox nc -l -p 80; done"

func start(t *testing.T, e *engine.Engine, name string, ask container.CreateRequest) *engine.Container {
	t.Helper()
	c, err := e.Create(name, ask)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Start(c); err != nil {
		t.Fatal(err)
	}
	return c
}

// hear connects until somebody speaks.
func hear(t *testing.T, address string) string {
	t.Helper()
	var failed error
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		if err != nil {
			failed = err
			continue
		}
		text, err := io.ReadAll(conn)
		conn.Close()
		if len(text) > 0 {
			return string(text)
		}
		failed = err
	}
	t.Errorf("nobody speaks at %s: %v", address, failed)
	return ""
}

func TestPorts(t *testing.T) {
	e := enginetest.Start(t)
	c := start(t, e, "web", container.CreateRequest{Config: shell(serve), HostConfig: &container.HostConfig{PortBindings: network.PortMap{
		network.MustParsePort("80/tcp"): {{HostPort: "8080"}, {HostIP: netip.MustParseAddr("127.0.0.1")}},
	}}})
	r := c.Record()
	ports := r.Ports[network.MustParsePort("80/tcp")]
	if len(ports) < 2 {
		t.Fatalf("published at %+v", ports)
	}
	for _, address := range []string{
		fmt.Sprintf("%s:80", r.Networks["bridge"].IPAddress), "127.0.0.1:8080", fmt.Sprintf("%s:8080", r.Networks["bridge"].Gateway), "127.0.0.1:" + ports[len(ports)-1].HostPort,
	} {
		if text := hear(t, address); text != "hello\n" {
			t.Errorf("%s says %q", address, text)
		}
	}
	second, err := e.Create("", container.CreateRequest{Config: shell(serve), HostConfig: &container.HostConfig{PortBindings: network.PortMap{network.MustParsePort("81/tcp"): {{HostPort: "8080"}}}}})
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Start(second); err == nil || !strings.Contains(err.Error(), "port is already allocated") {
		t.Errorf("a port in use: %v", err)
	}
	now := time.Duration(0)
	if err := e.Stop(c, engine.Halt{Wait: &now}); err != nil {
		t.Fatal(err)
	}
	if err := e.Start(second); err != nil {
		t.Errorf("the port is free again: %v", err)
	}
}

func TestPortsArePublishedOnConnect(t *testing.T) {
	e := enginetest.Start(t)
	_, err := e.Networks.Create(network.CreateRequest{Name: "closed", Internal: true})
	must(t, err)
	t.Cleanup(func() { _, _ = e.Networks.Remove("closed") })
	port := network.MustParsePort("80/tcp")
	c := start(t, e, "web", container.CreateRequest{Config: shell(serve), HostConfig: &container.HostConfig{
		NetworkMode: "closed", PortBindings: network.PortMap{port: {{HostIP: netip.MustParseAddr("127.0.0.1")}}},
	}})
	defer func() { must(t, e.Remove(c, engine.Removal{Force: true})) }()
	must(t, e.Connect(c, "bridge", nil))
	bound := c.Record().Ports[port]
	if len(bound) != 1 {
		t.Fatalf("published at %+v", bound)
	}
	if text := hear(t, "127.0.0.1:"+bound[0].HostPort); text != "hello\n" {
		t.Errorf("the port says %q", text)
	}
}

// TestNames looks who finds whom on networks that people make.
func TestNames(t *testing.T) {
	e := enginetest.Start(t)
	for _, name := range []string{"lan", "other"} {
		if _, err := e.Networks.Create(network.CreateRequest{Name: name, Internal: name == "other"}); err != nil {
			t.Fatal(err)
		}
	}
	start(t, e, "web", container.CreateRequest{
		Config: shell(serve), HostConfig: &container.HostConfig{NetworkMode: "lan"},
		NetworkingConfig: &network.NetworkingConfig{EndpointsConfig: map[string]*network.EndpointSettings{"lan": {Aliases: []string{"www"}}}},
	})
	for _, test := range []struct{ network, host, want string }{
		{"lan", "web", "hello"}, {"lan", "www", "hello"}, {"lan", "nobody", "bad address"}, {"other", "web", "bad address"},
	} {
		c := start(t, e, "", container.CreateRequest{
			Config: shell(fmt.Sprintf("busybox nc -w 5 %s 80 </dev/null 2>&1", test.host)), HostConfig: &container.HostConfig{NetworkMode: container.NetworkMode(test.network)},
		})
		if _, err := e.Wait(t.Context(), c, container.WaitConditionNotRunning); err != nil {
			t.Fatal(err)
		}
		text := ""
		if err := e.Logs(t.Context(), c, engine.LogQuery{Tail: -1}, func(l engine.Line) error { text += l.Log; return nil }); err != nil {
			t.Error(err)
		}
		if !strings.Contains(text, test.want) {
			t.Errorf("%s from the network %s: %q, want %q", test.host, test.network, text, test.want)
		}
	}
}

// TestConnectLater puts a container that an earlier engine made on one more network.
func TestConnectLater(t *testing.T) {
	settings := enginetest.Config(t)
	e := enginetest.Open(t, settings)
	enginetest.Load(t, e)
	if _, err := e.Networks.Create(network.CreateRequest{Name: "later"}); err != nil {
		t.Fatal(err)
	}
	made, err := e.Create("moved", container.CreateRequest{Config: shell("busybox cat /sys/class/net/*/address")})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(e.Disconnect(made, network.NetworkBridge), e.Close()); err != nil {
		t.Fatal(err)
	}
	e = enginetest.Open(t, settings)
	defer e.Close()
	c, err := e.Find("moved")
	if err != nil {
		t.Fatal(err)
	}
	mac := network.HardwareAddr{2, 0, 0, 0, 0, 7}
	if err := e.Connect(c, "later", &network.EndpointSettings{MacAddress: mac}); err != nil {
		t.Fatal(err)
	}
	if r := c.Record(); len(r.Networks) != 1 || r.Networks["later"] == nil || r.MACs["later"].String() != mac.String() {
		t.Errorf("the container is on %v with %v", r.Networks, r.MACs)
	}
	if err := e.Remove(c, engine.Removal{}); err != nil {
		t.Error(err)
	}
	if _, err := e.Networks.Remove("later"); err != nil {
		t.Error(err)
	}
}

// TestBridgeStays looks whether engines that know nothing of each other share the bridge.
func TestBridgeStays(t *testing.T) {
	for range 3 {
		e := enginetest.Open(t, enginetest.Config(t))
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	}
	bridge, err := netlink.LinkByName("docker0")
	if err != nil {
		t.Fatal(err)
	}
	if addresses, err := netlink.AddrList(bridge, netlink.FAMILY_V4); err != nil || len(addresses) != 1 {
		t.Errorf("the bridge has %v, %v", addresses, err)
	}
}

// TestOpen starts an engine that leaves the firewall alone.
func TestOpen(t *testing.T) {
	settings := enginetest.Config(t)
	settings.Open = true
	e := enginetest.Open(t, settings)
	enginetest.Load(t, e)
	port := network.MustParsePort("80/tcp")
	c, err := e.Create("", container.CreateRequest{Config: shell(""), HostConfig: &container.HostConfig{PortBindings: network.PortMap{port: {{}}}}})
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Start(c); err == nil || !strings.Contains(err.Error(), "without --iptables=false") {
		t.Errorf("a port was published without a firewall: %v", err)
	}
}

// TestMachinesBridgeStays fails to make a network of a bridge that the machine had before, and then
// makes and removes one.
func TestMachinesBridgeStays(t *testing.T) {
	e := enginetest.Start(t)
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "uplink", MTU: 1000}} // too small for IPv6
	must(t, netlink.LinkAdd(bridge))
	_, err := e.Networks.Create(network.CreateRequest{Name: "up", EnableIPv6: new(true), Options: map[string]string{"com.docker.network.bridge.name": "uplink"}})
	if _, missing := e.Networks.Find("up"); err == nil || missing == nil {
		t.Errorf("the network is there, after %v", err)
	}
	_, err = e.Networks.Create(network.CreateRequest{Name: "up", Options: map[string]string{"com.docker.network.bridge.name": "uplink"}})
	must(t, err)
	_, err = e.Networks.Remove("up")
	must(t, err)
	if err := netlink.LinkDel(bridge); err != nil {
		t.Errorf("the bridge is gone: %v", err)
	}
}
