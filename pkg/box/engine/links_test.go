package engine_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestLinkSetsVariables(t *testing.T) {
	e := enginetest.Start(t)
	config := shell("exec sleep 1000")
	config.Env, config.ExposedPorts = []string{"USER=shop"}, network.PortSet{network.MustParsePort("5432/tcp"): {}, network.MustParsePort("9000/udp"): {}}
	address := start(t, e, "postgres", container.CreateRequest{Config: config}).Record().Networks["bridge"].IPAddress
	got := output(t, e, "echo $MY_DB_PORT $MY_DB_PORT_9000_UDP_ADDR $MY_DB_ENV_USER", container.CreateRequest{HostConfig: &container.HostConfig{Links: []string{"postgres:my-db"}}})
	if want := fmt.Sprintf("tcp://%s:5432 %[1]s shop", address); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestConfigOnlyNetwork(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	subnet := netip.MustParsePrefix("10.31.0.0/24")
	d.network(network.CreateRequest{Name: "site", ConfigOnly: true, IPAM: &network.IPAM{Config: []network.IPAMConfig{{Subnet: subnet}}}, Options: map[string]string{"com.docker.network.driver.mtu": "1300"}})
	d.restart()
	d.network(network.CreateRequest{Name: "back", ConfigFrom: &network.ConfigReference{Network: "site"}})
	const script = "cat /sys/class/net/eth0/mtu; busybox hostname -i"
	if got := output(t, d.Engine, script, container.CreateRequest{HostConfig: &container.HostConfig{NetworkMode: "back"}}); got != "1300 10.31.0.2" {
		t.Errorf("on the network that uses it: %q", got)
	}
	c, err := d.Create("", container.CreateRequest{Config: shell("true"), HostConfig: &container.HostConfig{NetworkMode: "site"}})
	if err == nil && d.Start(c) == nil {
		t.Error("a container runs on the config-only network")
	}
}
