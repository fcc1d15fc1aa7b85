// Package clustertest runs the test's own binary as kvd and noded, on hosts of package testbed. Each
// node has a root directory, and a stand-in for systemd that the test can watch and make fail.
// It needs root but no image, and touches nothing of the host's network. Only tests import it.
package clustertest

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/testbed"
	"github.com/corebox-os/corebox/pkg/testbed/clitest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// Main is the TestMain of a package that starts nodes. The table needs kvd, noded and nodectl;
// the test binary is on PATH under all its names, and as systemctl.
func Main(m *testing.M, table cli.Table) {
	table = append(table, cli.Applet{Name: "systemctl", Main: systemctl})
	slices.SortFunc(table, func(a, b cli.Applet) int { return strings.Compare(a.Name, b.Name) }) // for Find
	if _, ok := table.Find(filepath.Base(os.Args[0])); !ok && os.Getenv("COREBOX_ROOT") != "" {
		// Running the tests instead would start nodes without end.
		_, _ = fmt.Fprintf(os.Stderr, "%s is not in the table of clustertest.Main\n", os.Args[0])
		os.Exit(cli.ExitNotFound)
	}
	clitest.Main(m, table, func(argv []string) int {
		applet, _ := table.Find(filepath.Base(argv[0]))
		return applet.Run(applet.Name, argv[1:])
	})
}

// Subnet holds the nodes' addresses: the nth node has .n.
const Subnet = "10.77.0.0/24"

// A Cluster is nodes on one switch.
type Cluster struct {
	Nodes []*Node

	t      testing.TB
	dir    string
	fabric *testbed.Switch
}

// New returns a switch without nodes. It skips the test without root, or with -short.
func New(t testing.TB) *Cluster {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	if _, isBenchmark := t.(*testing.B); !isBenchmark {
		need.Long(t)
	}
	dir, err := os.MkdirTemp("", "cluster") // short, for unix sockets
	c := &Cluster{t: t, dir: dir}
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Chmod(dir, 0o755))
	c.fabric, err = c.newHost().AddSwitch("switch", "")
	require.NoError(t, err)
	return c
}

// Start returns n nodes that have joined. The arguments go to `nodectl init` on the first.
func Start(t testing.TB, n int, init ...string) *Cluster {
	t.Helper()
	c := New(t)
	for range n {
		c.Add().PowerOn()
	}
	c.Nodes[0].MustRun(append([]string{"nodectl", "init"}, init...)...)
	if n == 1 {
		return c
	}
	token := c.Nodes[0].MustRun("nodectl", "ticket", "--uses", fmt.Sprint(n-1))
	for _, node := range c.Nodes[1:] {
		node.MustRun("nodectl", "join", token)
	}
	return c
}

// AwaitVoters waits until so many nodes are healthy voters. The replicas get their votes some
// seconds after they join.
func (c *Cluster) AwaitVoters(from *Node, voters int) {
	c.t.Helper()
	Eventually(c.t, func() error {
		output, err := from.Run("nodectl", "nodes")
		if got := strings.Count(strings.Join(strings.Fields(output), " "), " healthy voter "); err != nil || got != voters {
			return errors.Join(err, fmt.Errorf("%d healthy voters, want %d:\n%s", got, voters, output))
		}
		return nil
	})
}

// Eventually waits until a condition returns nil.
func Eventually(t testing.TB, condition func() error) {
	t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for delay := 50 * time.Millisecond; ; delay = min(2*delay, time.Second/2) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out: %v", err)
		}
		time.Sleep(delay)
	}
}

// Address returns the nth address of Subnet.
func Address(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 77, 0, byte(n)}) }

func (c *Cluster) newHost() *testbed.Host {
	host, err := testbed.NewHost()
	require.NoError(c.t, err)
	c.t.Cleanup(host.Close)
	return host
}
