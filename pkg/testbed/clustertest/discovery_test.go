package clustertest_test

import (
	"bufio"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/resolv"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// resolves waits until Debian's dig gets exactly these addresses from a node's own server.
func resolves(t *testing.T, n *node, name string, want ...netip.Addr) {
	t.Helper()
	clustertest.Eventually(t, func() error {
		output, err := n.Run("/usr/bin/dig", "@"+resolv.Local, "+short", "+tries=1", name)
		if got := slices.Sorted(strings.FieldsSeq(output)); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			return fmt.Errorf("%s on %s is %v, want %v: %v", name, n.Name, got, want, err)
		}
		return nil
	})
}

func TestDegradedKVQuorumLeavesDNSAtTheLastKnownState(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.AwaitVoters(n1, 3)
	for _, n := range c.Nodes {
		n.WriteFile("/etc/corebox/services.d/web.conf", "PORT=80\nCHECK=none\n")
	}
	all := []netip.Addr{n1.Address, n2.Address, n3.Address}
	for _, n := range c.Nodes {
		resolves(t, n, "web.service.corebox", all...)
	}

	n2.Partition()
	n3.Partition()
	n2.PowerOff()
	n3.PowerOff()
	await(t, n1, "partitioned", "nodectl", "cluster") // so a lease's time has passed
	resolves(t, n1, "web.service.corebox", all...)

	n1.PowerOff()
	n1.PowerOn()
	resolves(t, n1, "web.service.corebox", all...)
	resolves(t, n1, "n3.node.corebox", n3.Address)
	await(t, n1, "web n3 10.77.0.3 80/tcp", "nodectl", "services")

	// With quorum, what was registered meanwhile appears, and the dead node's services go.
	n1.MustRun("nodectl", "services", "register", "db", "--port", "5432", "--check", "none")
	n2.Heal()
	n2.PowerOn()
	resolves(t, n2, "db.service.corebox", n1.Address)
	resolves(t, n1, "web.service.corebox", n1.Address, n2.Address)
}

// At shutdown, systemd may stop kvd before noded.
func TestShutdownDeregistersWithoutTheLocalReplica(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2)
	n1, n2 := c.Nodes[0], c.Nodes[1]
	n2.WriteFile("/etc/corebox/services.d/web.conf", "PORT=80\nCHECK=none\n")
	resolves(t, n1, "web.service.corebox", n2.Address)

	n2.WriteFile("/run/systemd/system/booted", "")
	n2.Systemctl = func([]string) (string, bool) { return "stopping\n", false }
	n2.StopUnit("kvd", syscall.SIGTERM)
	n2.StopUnit("noded", syscall.SIGTERM)
	if left := n1.MustRun("nodectl", "services"); strings.Contains(left, "web") || strings.Contains(n2.Log("noded"), "cannot deregister") {
		t.Errorf("the service was left to expire:\n%s\n%s", left, n2.Log("noded"))
	}
}

// The second node has no replica.
func TestServicesAcrossNodes(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2, "--replicas", "1")
	n1, n2 := c.Nodes[0], c.Nodes[1]
	watch := n1.Command("nodectl", "services", "web", "-w", "-o", "json")
	out, err := watch.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, n1.Start(watch))
	t.Cleanup(func() { _, _ = watch.Process.Kill(), watch.Wait() })
	context.AfterFunc(deadline(t), func() { _ = watch.Process.Kill() })
	lines := bufio.NewScanner(out)
	printed := func(want string) {
		t.Helper()
		if !lines.Scan() || lines.Text() != want {
			t.Fatalf("nodectl services -w printed %q, want %q", lines.Text(), want)
		}
	}
	printed("[]")

	n1.WriteFile("/etc/corebox/templates.d/proxy.tmpl", `{{self}}:{{range service "web"}} {{.Endpoint}}{{end}}.`)
	n1.WriteFile("/etc/corebox/templates.d/proxy.conf", "DESTINATION=/proxy.cfg\n")
	n2.WriteFile("/www/index.html", "from n2")
	web := n2.Command("nodectl", "services", "register", "web", "--port", "8080", "--check", "http /", "--interval", "200ms", "--", "/bin/busybox", "httpd", "-f", "-p", "8080", "-h", "www")
	require.NoError(t, n2.Start(web))
	t.Cleanup(func() { _, _ = web.Process.Kill(), web.Wait() })
	for _, n := range c.Nodes {
		resolves(t, n, "web.service.corebox", n2.Address)
		await(t, n, `\"port\":8080`, "/usr/bin/curl", "-s", "http://127.0.0.1:2379/v2/keys/corebox/cluster/services/web?recursive=true")
	}
	printed(`[{"service":"web","node":"n2","id":"web.8080.tcp","addresses":["10.77.0.2"],"port":8080,"protocol":"tcp"}]`)
	await(t, n1, "n1: 10.77.0.2:8080.", "cat", "proxy.cfg")
	await(t, n1, "n1: 10.77.0.2:8080.", "nodectl", "render", "etc/corebox/templates.d/proxy.tmpl")
	await(t, n2, "web web.8080.tcp 8080 http healthy", "nodectl", "services", "--local")

	n2.SetAddress(clustertest.Address(9))
	resolves(t, n1, "n2.node.corebox", n2.Address)
	resolves(t, n1, "web.service.corebox", n2.Address)
	await(t, n1, "n1: 10.77.0.9:8080.", "cat", "proxy.cfg")

	require.NoError(t, web.Process.Signal(syscall.SIGTERM))
	resolves(t, n1, "web.service.corebox")
	await(t, n1, "n1:.", "cat", "proxy.cfg")

	n2.WriteFile("/etc/corebox/services.d/db.conf", "PORT=none\n")
	await(t, n1, "unhealthy", "nodectl", "nodes")
	await(t, n2, `db.conf: line 1: PORT: "none" is not a port`, "nodectl", "services", "--local")
	refused(t, n1, "not a port", "nodectl", "services", "register", "db", "--port", "none")
	refused(t, n1, "not found", "nodectl", "services", "register", "db", "--port", "1", "--", "no-such-program")
	refused(t, n1, "put -- before", "nodectl", "services", "register", "db", "--port", "1", "--check", "http", "/up")
	refused(t, n1, "was not registered", "nodectl", "services", "deregister", "db")
	refused(t, n1, "invalid service name", "nodectl", "services", "web.service.corebox")
	alone := c.Add()
	refused(t, alone, "not in a cluster", "nodectl", "services")
	refused(t, alone, "not in a cluster", "nodectl", "services", "register", "db", "--port", "1")
}
