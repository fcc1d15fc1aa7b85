package engine_test

import (
	"os"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func (d *daemon) hostsFile(p peer) (path, text string) {
	_, _, _, path = d.Files(p.Record().ID)
	data, err := os.ReadFile(path)
	must(d.t, err)
	return path, string(data)
}

func TestHostsFollowsTheNetworks(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "old", IPAM: subnets("10.27.1.0/24")})
	d.network(network.CreateRequest{Name: "new", IPAM: subnets("10.27.2.0/24")})
	p := peerOn(t, d.Engine, "old", nil)
	path, text := d.hostsFile(p)
	must(t, os.WriteFile(path, []byte(text+"192.0.2.1 edited"), 0o644))
	must(t, d.Connect(p.Container, "new", nil))
	must(t, d.Disconnect(p.Container, "old"))
	_, text = d.hostsFile(p)
	if want := "ip6-allrouters\n192.0.2.1 edited\n10.27.2.2\t" + p.Record().Config.Hostname + "\n"; !strings.HasSuffix(text, want) {
		t.Errorf("/etc/hosts has %q, want %q at its end", text, want)
	}
	d.network(network.CreateRequest{Name: "added", IPAM: subnets("10.27.3.0/24")})
	require.NoError(t, d.Connect(p.Container, "added", nil))
	_, text = d.hostsFile(p)
	require.Regexp(t, `10\.27\.2\.2\s+\w+\n10\.27\.3\.2`, text, "the host name keeps its first address")
	if err := d.Connect(p.Container, "host", nil); err == nil {
		t.Error("it was connected to the host's network")
	}
}

func TestContainerWithoutIPv6(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	const enable = "com.docker.network.enable_ipv6"
	d.network(network.CreateRequest{Name: "both", Options: map[string]string{enable: "true"}})
	if n := d.network(network.CreateRequest{Name: "four", EnableIPv6: new(false), Options: map[string]string{enable: "true"}}); n.EnableIPv6 || len(n.Options) > 0 {
		t.Errorf("the option overrules the request: %+v", n)
	}
	if s := peerOn(t, d.Engine, "both", nil).on("both"); !s.GlobalIPv6Address.IsValid() {
		t.Fatalf("the option %s gives no IPv6 address: %+v", enable, s)
	}
	whole := newPeer(t, d.Engine, "whole", container.HostConfig{NetworkMode: "both", Sysctls: map[string]string{"net.ipv6.conf.all.disable_ipv6": "1"}})
	one := peerOn(t, d.Engine, "both", &network.EndpointSettings{DriverOpts: map[string]string{"com.docker.network.endpoint.sysctls": "net.ipv6.conf.IFNAME.disable_ipv6=1"}})
	for _, p := range []peer{whole, one} {
		if s := p.on("both"); s.GlobalIPv6Address.IsValid() || !s.IPAddress.IsValid() {
			t.Errorf("with IPv6 disabled: %+v", s)
		}
	}
	if _, text := d.hostsFile(whole); strings.Contains(text, "::") || len(whole.on("both").DriverOpts) > 0 {
		t.Errorf("/etc/hosts has %q, and the endpoint %+v", text, whole.on("both"))
	}
}
