package engine_test

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/box/daemonconfig"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// configure restarts the daemon with a daemon.json.
func (d *daemon) configure(content string) {
	d.t.Helper()
	c := daemonconfig.New()
	must(d.t, c.Parse("daemon.json", []byte(content)))
	old := d.settings
	d.settings = c.Engine
	d.settings.Root, d.settings.Run, d.settings.Program, d.settings.Log = old.Root, old.Run, old.Program, old.Log
	d.restart()
}

// output runs a script, and returns the words that it prints.
func output(t *testing.T, e *engine.Engine, script string, ask container.CreateRequest) string {
	t.Helper()
	ask.Config = shell(script)
	c, err := e.Create("", ask)
	must(t, err)
	text, _ := follow(t, e, c)
	return strings.Join(strings.Fields(text), " ")
}

func TestDaemonJSONTakesEffect(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	t.Cleanup(func() { _ = netlink.LinkDel(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "docker0"}}) }) // other tests share it
	const settings = `{
		"bip": "10.76.0.1/24", "fixed-cidr": "10.76.0.128/25", "mtu": 1400, "icc": false, "ipv6": true, "fixed-cidr-v6": "fd00:76::/64",
		"default-address-pools": [{"base": "10.77.0.0/16", "size": 24}], "default-network-opts": {"bridge": {"com.docker.network.driver.mtu": "1300"}},
		"dns": ["192.0.2.53"], "dns-search": ["example.org"], "dns-opts": ["ndots:2"], "seccomp-profile": "unconfined",
		"log-driver": "local", "log-opts": {"max-size": "1m", "max-file": "5"}}`
	newPeer(t, d.Engine, "", container.HostConfig{})
	d.configure(settings)
	if warnings := d.Warnings(); len(warnings) != 1 || !strings.Contains(warnings[0], "not applied while containers run") {
		t.Errorf("with a container on the old bridge: %q", warnings)
	}
	d.removeAll()
	d.restart()

	got := output(t, d.Engine, "cat /sys/class/net/eth0/mtu /etc/resolv.conf; busybox grep Seccomp: /proc/1/status; busybox tail -n2 /etc/hosts | busybox cut -f1", container.CreateRequest{})
	if want := "1400 nameserver 192.0.2.53 search example.org options ndots:2 Seccomp: 0 10.76.0.128 fd00:76::2"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	server := newPeer(t, d.Engine, "", container.HostConfig{LogConfig: container.LogConfig{Config: map[string]string{"max-file": "2"}}}).serve()
	if got := fmt.Sprint(server.Record().Host.LogConfig); got != "{local map[max-file:2 max-size:1m]}" {
		t.Errorf("the log is %s", got)
	}
	if newPeer(t, d.Engine, "", container.HostConfig{}).in(asking("udp", at(server.on("bridge").IPAddress, 53), "any", brief)) == nil {
		t.Error("containers reach each other without icc")
	}
	for i, name := range []string{"one", "two"} {
		n := d.network(network.CreateRequest{Name: name})
		if got, want := fmt.Sprint(n.IPAM.Config[0].Subnet, n.Options), fmt.Sprintf("10.77.%d.0/24 map[com.docker.network.driver.mtu:1300]", i); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if d.restart(); len(d.Warnings()) > 0 {
		t.Errorf("with unchanged settings: %q", d.Warnings())
	}
}

func TestNetworkOptionsTakeEffect(t *testing.T) {
	const prefix = "com.docker.network."
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "lan", Options: map[string]string{prefix + "container_iface_prefix": "lan"}})
	for want, options := range map[string]map[string]string{
		"lan0 0": nil,
		"up0 1":  {prefix + "endpoint.ifname": "up0", prefix + "endpoint.sysctls": "net.ipv4.conf.IFNAME.log_martians=1"},
	} {
		if got := output(t, d.Engine, "cd /proc/sys/net/ipv4/conf; echo *0; cat *0/log_martians", container.CreateRequest{
			HostConfig:       &container.HostConfig{NetworkMode: "lan"},
			NetworkingConfig: &network.NetworkingConfig{EndpointsConfig: map[string]*network.EndpointSettings{"lan": {DriverOpts: options}}},
		}); got != want {
			t.Errorf("%v: %q, want %q", options, got, want)
		}
	}

	other := neighbour(t, d.Engine, 7)
	for i, test := range []struct{ option, value, source string }{
		{"bridge.enable_ip_masquerade", "true", "10.7.0.1"}, {"bridge.enable_ip_masquerade", "0", "10.70.1.2"}, {"host_ipv4", "10.70.2.1", "10.70.2.1"},
	} {
		subnet := netip.MustParsePrefix(fmt.Sprintf("10.70.%d.0/24", i))
		n := d.network(network.CreateRequest{Name: fmt.Sprint("nat", i), Options: map[string]string{prefix + test.option: test.value}, IPAM: &network.IPAM{Config: []network.IPAMConfig{{Subnet: subnet}}}})
		if got := sourceSeen(t, newPeer(t, d.Engine, "", container.HostConfig{NetworkMode: container.NetworkMode(n.Name)}), other, "10.7.0.2:99"); got != test.source {
			t.Errorf("%s=%s: packets come from %s, want %s", test.option, test.value, got, test.source)
		}
	}
}

// sourceSeen returns the address from which a connection arrives.
func sourceSeen(t *testing.T, from, to peer, address string) string {
	t.Helper()
	var l net.Listener
	must(t, to.in(func() (err error) { l, err = net.Listen("tcp", address); return err }))
	defer func() { _ = l.Close() }()
	must(t, from.in(func() error {
		conn, err := net.DialTimeout("tcp", address, long)
		if err != nil {
			return err
		}
		return conn.Close()
	}))
	conn, err := l.Accept()
	must(t, err)
	defer func() { _ = conn.Close() }()
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	return host
}

func TestDefaultsSpareSystemsAndPods(t *testing.T) {
	config := enginetest.Config(t)
	config.Defaults.Init, config.Defaults.CgroupnsMode = new(true), container.CgroupnsModeHost
	e := enginetest.StartWith(t, config)
	for _, test := range []struct {
		host string
		more engine.More
		want string // init, cgroup namespace
	}{
		{``, engine.More{}, "true host"},
		{``, engine.More{Origin: []byte("a pod's")}, "false host"},
		{`"Annotations": {"io.corebox.system": "true"}`, engine.More{}, "false private"},
		{`"Annotations": {"io.corebox.system": "true"}, "Privileged": true`, engine.More{}, "false private"},
	} {
		c, err := e.CreateMore("", container.CreateRequest{Config: shell(""), HostConfig: hostConfig(t, test.host)}, test.more)
		must(t, err)
		host := c.Record().Host
		if got := fmt.Sprint(host.Init != nil, " ", host.CgroupnsMode); got != test.want {
			t.Errorf("%s %+v: got %s, want %s", test.host, test.more, got, test.want)
		}
	}
}
