//go:build full

package clustertest_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/resolv"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func lookup(kind, name string) []string {
	return []string{"dig", "+short", "@" + resolv.Local, kind, name + ".corebox"}
}

func TestDualStack(t *testing.T) {
	t.Parallel()
	n := clustertest.Start(t, 1).Nodes[0]
	for port, network := range []string{"tcp4", "tcp"} {
		require.NoError(t, n.Do(func() error {
			listener, err := net.Listen(network, fmt.Sprint(":", 8000+port))
			if err == nil {
				t.Cleanup(func() { require.NoError(t, listener.Close()) })
			}
			return err
		}))
	}
	for name, text := range map[string]string{"four": "PORT=8000", "both": "PORT=8001", "six": "PORT=8001\nADDRESS=::"} {
		n.WriteFile("/etc/corebox/services.d/"+name+".conf", text+"\nINTERVAL=1s\n")
	}
	await(t, n, "10.77.0.1", lookup("A", "both.service")...)
	await(t, n, "no address on which the service listens", "nodectl", "services", "--local")

	n.MustRun("ip", "address", "add", "fd77::1/64", "dev", "eth0", "nodad")
	for _, name := range []string{"both.service", "six.service", "n1.node"} {
		await(t, n, "fd77::1", lookup("AAAA", name)...)
	}
	n.WriteFile("/etc/corebox/services.d/later.conf", "PORT=8000\n")
	await(t, n, "10.77.0.1", lookup("A", "later.service")...)
	for name, kind := range map[string]string{"four": "AAAA", "later": "AAAA", "six": "A"} {
		if got := n.MustRun(lookup(kind, name+".service")...); got != "" {
			t.Errorf("%s has the %s record %s", name, kind, got)
		}
	}

	n.MustRun("ip", "address", "del", "fd77::1/64", "dev", "eth0")
	await(t, n, "ANSWER: 0", "dig", "@"+resolv.Local, "AAAA", "both.service.corebox")
}

func TestFloatingAddressIsNotAdopted(t *testing.T) {
	t.Parallel()
	n := clustertest.Start(t, 1).Nodes[0]
	n.MustRun("sh", "-ec", "echo 1 >/proc/sys/net/ipv4/conf/eth0/promote_secondaries; ip address add 10.77.0.100/24 dev eth0")
	await(t, n, `"beside": [ "10.77.0.100" ]`, "cat", "var/lib/corebox/cluster/state.json")
	n.MustRun("ip", "address", "del", "10.77.0.1/24", "dev", "eth0")
	await(t, n, "10.77.0.1 is no longer assigned to this node", "nodectl", "nodes")

	if got := n.MustRun("nodectl", "init", "--subnet", "10.77.0.100/32"); !strings.HasSuffix(got, " at 10.77.0.100") {
		t.Errorf("init --subnet printed %q", got)
	}
	await(t, n, "n1 10.77.0.100 healthy", "nodectl", "nodes")

	await(t, n, resolv.Local, "cat", n.Root.Path(resolv.Conf))
	n.MustRun("nodectl", "leave", "--force")
	if conf := readFile(t, n, resolv.Conf); strings.Contains(conf, resolv.Local) {
		t.Errorf("after leaving, resolv.conf is %s", conf)
	}
}
