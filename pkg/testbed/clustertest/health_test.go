//go:build full

package clustertest_test

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func awaitMetric(t *testing.T, n *node, line string) {
	t.Helper()
	await(t, n, line, "/usr/bin/curl", "-sS", "http://127.0.0.1:9111/metrics")
}

func TestProblemsOfServicesTemplatesAndTheStore(t *testing.T) {
	t.Parallel()
	n := clustertest.New(t).Add()
	n.WriteFile("/etc/corebox/kvd.env", "KVD_QUOTA_BACKEND_BYTES=3000000\n")
	n.WriteFile("/etc/corebox/noded.conf", "METRICS_LISTEN=127.0.0.1:9111\n")
	n.WriteFile("/etc/corebox/services.d/web.conf", "PORT=80\nINTERVAL=200ms\nCHECK=exec test ! -e ill || { echo hunter2 $$; false; }\n")
	n.PowerOn()
	n.MustRun("nodectl", "init")
	awaitMetric(t, n, `corebox_service_healthy{service="web",id="web"} 1`)
	awaitMetric(t, n, `corebox_cluster_nodes{status="healthy"} 1`)

	n.WriteFile("/ill", "")
	n.WriteFile("/etc/corebox/templates.d/proxy.tmpl", `{{key "/mode"}}`)
	n.WriteFile("/etc/corebox/templates.d/proxy.conf", "DESTINATION=/proxy.cfg\n")
	await(t, n, "unhealthy voter", "nodectl", "nodes")
	await(t, n, "n1: service web: exit status 1 n1: template proxy:", "nodectl", "nodes")
	awaitMetric(t, n, `corebox_service_healthy{service="web",id="web"} 0`)
	awaitMetric(t, n, `corebox_template_healthy{template="proxy"} 0`)
	awaitMetric(t, n, `corebox_node_problem{topic="service web"} 1`)
	status, err := n.Store().Get(deadline(t), layout.Live+n.Name)
	require.NoError(t, err)
	if kv := status.Kvs[0]; strings.Contains(string(kv.Value), "hunter2") || kv.Version > 10 {
		t.Errorf("the status has a check's output, or is written for each check: version %d, %s", kv.Version, kv.Value)
	}

	require.NoError(t, os.Remove(n.Root.Path("/ill")))
	put(t, n, "/mode", "http")
	await(t, n, " healthy voter", "nodectl", "nodes")

	n.WriteFile("/etc/corebox/noded.conf", "METRICS_LISTEN=9111\n")
	await(t, n, `noded.conf: line 1: METRICS_LISTEN: "9111" is not [ADDRESS]:PORT`, "nodectl", "nodes")
	store := n.Store()
	for i := 0; err == nil; i++ {
		_, err = store.Put(deadline(t), fmt.Sprint("/blob/", i), strings.Repeat("x", 500_000))
	}
	await(t, n, "n1: store alarm NOSPACE: the store is out of space", "nodectl", "nodes")
	awaitMetric(t, n, `corebox_cluster_store_alarm{alarm="NOSPACE"} 1`) // at the last valid address
	awaitMetric(t, n, `corebox_node_problem{topic="store alarm NOSPACE"} 1`)

	// This alarm keeps the node from writing its status.
	_, err = pb.NewMaintenanceClient(store.ActiveConnection()).Alarm(deadline(t), &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: 1, Alarm: pb.AlarmType_CORRUPT})
	require.NoError(t, err)
	await(t, n, "n1: store alarm CORRUPT", "nodectl", "nodes")
	awaitMetric(t, n, `corebox_cluster_store_alarm{alarm="CORRUPT"} 1`)
}

func TestUnreachableAddressAndLastSeen(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 1)
	n1, n2 := c.Nodes[0], add(c)
	// The watcher reaches the replica, but advertises an address that only it has a route to.
	hidden, err := netlink.ParseAddr("10.88.0.2/24")
	require.NoError(t, err)
	require.NoError(t, n2.Do(func() error {
		link, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		return netlink.AddrAdd(link, hidden)
	}))
	n2.MustRun("nodectl", "join", n1.MustRun("nodectl", "ticket", "--watcher"), "--subnet", "10.88.0.0/24", "--skip-probe")
	await(t, n1, "n2 10.88.0.2 unhealthy watcher", "nodectl", "nodes")
	await(t, n1, "n2: unreachable: n1 cannot connect to 10.88.0.2:2376 (no response)", "nodectl", "nodes")

	require.NoError(t, n1.Do(func() error {
		return netlink.RouteAdd(&netlink.Route{Dst: &net.IPNet{IP: hidden.IP, Mask: net.CIDRMask(32, 32)}, Gw: n2.Address.AsSlice()})
	}))
	await(t, n1, "n2 10.88.0.2 healthy watcher", "nodectl", "nodes")

	n2.PowerOff()
	await(t, n1, "n2: last seen 20", "nodectl", "nodes")
}

// The second node has no replica.
func TestDrain(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2, "--replicas", "1")
	n1, n2 := c.Nodes[0], c.Nodes[1]
	for _, n := range c.Nodes {
		n.WriteFile("/etc/corebox/services.d/web.conf", "PORT=80\nCHECK=none\nDRAIN=200ms\n")
	}
	n2.WriteFile("/etc/corebox/services.d/db.conf", "PORT=81\nCHECK=none\nDRAIN=0s\n")
	resolves(t, n1, "web.service.corebox", n1.Address, n2.Address)
	resolves(t, n1, "db.service.corebox", n2.Address)
	registered := func(want string) { // at once, not eventually
		t.Helper()
		keys := n1.MustRun("kvctl", "get", "--prefix", "--keys-only", layout.Services)
		if got := strings.Join(strings.Fields(strings.ReplaceAll(keys, layout.Services, "")), " "); got != want {
			t.Fatalf("the store has %q, want %q", got, want)
		}
	}

	output := n1.MustRun("sh", "-c", "nodectl drain n2 2>&1")
	if !strings.Contains(output, "no other node has a healthy instance of db\n") || !strings.HasSuffix(output, "n2 is drained") {
		t.Errorf("nodectl drain printed %q", output)
	}
	registered("web/n1/web")
	await(t, n1, "healthy,drained watcher", "nodectl", "nodes")
	await(t, n2, "web web 80 none healthy, drained", "nodectl", "services", "--local")

	n2.PowerOff()
	n2.PowerOn()
	await(t, n2, "web web 80 none healthy, drained", "nodectl", "services", "--local")
	awaitPhase(t, n2, "connected")
	n2.MustRun("nodectl", "drain") // a watcher may drain itself
	registered("web/n1/web")
	n2.MustRun("nodectl", "undrain")
	registered("db/n2/db web/n1/web web/n2/web")

	// A shutdown leaves the only instance of db to the programs that are still stopping.
	n2.MustRun("nodectl", "drain-for-shutdown")
	registered("db/n2/db web/n1/web")
	await(t, n1, "n2: drained for its shutdown", "nodectl", "nodes")
	n2.MustRun("nodectl", "undrain")
	registered("db/n2/db web/n1/web web/n2/web")

	refused(t, n2, "needs the role operator", "nodectl", "drain", "n1")
	for _, role := range []string{"application", "reader"} {
		dir := credentials(n1, role, role)
		for _, verb := range []string{"drain", "undrain"} {
			refused(t, n1, "needs the role operator", "nodectl", verb, "n2", "--credentials", dir)
		}
	}
	refused(t, n1, "no node is named", "nodectl", "drain", "n9")
	alone := c.Add()
	refused(t, alone, "not in a cluster", "nodectl", "drain")
	alone.MustRun("nodectl", "drain-for-shutdown")
}
