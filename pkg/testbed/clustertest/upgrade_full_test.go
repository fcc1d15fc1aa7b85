//go:build full

package clustertest_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/resolv"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// previousRelease is the one that a cluster can be mixed with.
const previousRelease = version.Previous

// earlierPrograms returns a directory for Node.Programs.
func earlierPrograms(t *testing.T, earlierVersion string) string {
	build := exec.Command("../../../scripts/released", "binary", earlierVersion)
	build.Stderr = t.Output()
	output, err := build.Output()
	require.NoError(t, err)
	dir := t.TempDir()
	for _, name := range []string{"kvctl", "kvd", "nodectl", "noded"} {
		require.NoError(t, os.Symlink(filepath.Join(strings.TrimSpace(string(output)), "corebox"), filepath.Join(dir, name)))
	}
	return dir
}

func addWith(c *clustertest.Cluster, programs string) *node {
	n := c.Add()
	n.Programs = programs
	n.WriteFile("/etc/corebox/services.d/"+n.Name+".conf", "PORT=80\nCHECK=none\n")
	n.PowerOn()
	return n
}

func rebootInto(n *node, programs string) {
	n.StopUnit("noded", syscall.SIGTERM)
	n.StopUnit("kvd", syscall.SIGTERM)
	n.PowerOff()
	n.Programs = programs
	n.PowerOn()
}

// checkMixed has every node, with its own programs, look at all the others.
func checkMixed(t *testing.T, c *clustertest.Cluster, earlierVersion, round string) {
	t.Helper()
	for _, n := range c.Nodes {
		put(t, n, "/"+round+"/"+n.Name, "kept")
		n.WriteFile("/etc/corebox/services.d/new.conf", "PORT=80\nCHECK=none\nNAME="+round+"-"+n.Name+"\n")
	}
	var rows, addresses []string
	dig := []string{"dig", "+short", "@" + resolv.Local}
	for _, n := range c.Nodes {
		role, release := "watcher", version.Version
		if state, err := n.Root.State(); err == nil && state.Node.Replica {
			role = "voter"
		}
		if n.Programs != "" {
			release = earlierVersion
		}
		rows = append(rows, regexp.QuoteMeta(fmt.Sprint(n.Name, " ", n.Address, " healthy ", role, " ", release)))
		for _, name := range []string{n.Name + ".node", n.Name + ".service", round + "-" + n.Name + ".service"} {
			dig, addresses = append(dig, name+".corebox"), append(addresses, n.Address.String())
		}
	}
	table := regexp.MustCompile(strings.Join(rows, ".*"))
	for _, n := range c.Nodes {
		await(t, n, strings.Join(addresses, " "), dig...)
		clustertest.Eventually(t, func() error {
			output, err := n.Run("nodectl", "nodes")
			if !table.MatchString(strings.Join(strings.Fields(output), " ")) {
				return fmt.Errorf("%s: %s does not list %s: %v\n%s", round, n.Name, table, err, output)
			}
			return nil
		})
	}
}

func TestUpgradeNodeByNodeAndRollBack(t *testing.T) {
	earlier := earlierPrograms(t, previousRelease)
	c := clustertest.New(t)
	first := addWith(c, earlier)
	first.MustRun("nodectl", "init", "--replicas", "3", "--label", "role=first")
	token := first.MustRun("nodectl", "ticket", "--uses", "5")
	for range 3 {
		addWith(c, earlier).MustRun("nodectl", "join", token)
	}
	operator := credentials(first, "alice", "operator")
	checkMixed(t, c, previousRelease, "before")

	for i, n := range []*node{c.Nodes[1], c.Nodes[3], first, c.Nodes[2]} {
		rebootInto(n, "")
		checkMixed(t, c, previousRelease, fmt.Sprint("upgrade", i))
		if i == 0 { // a new node, admitted by an earlier replica
			addWith(c, "").MustRun("nodectl", "join", token)
		}
	}
	addWith(c, earlier).MustRun("nodectl", "join", token) // and the reverse
	first.MustRun("nodectl", "settings", "--heartbeat", "3s")
	first.MustRun("nodectl", "label", "n4", "after=upgrade")
	checkMixed(t, c, previousRelease, "after")

	for i, n := range c.Nodes[:5] {
		rebootInto(n, earlier)
		checkMixed(t, c, previousRelease, fmt.Sprint("rollback", i))
	}
	for _, n := range c.Nodes {
		for _, round := range []string{"before", "upgrade0", "after", "rollback0"} {
			await(t, n, "kept", "kvctl", "get", "/"+round+"/n4")
		}
	}
	await(t, first, "after=upgrade", "nodectl", "nodes", "--credentials", operator)
	refused(t, addWith(c, earlier), "the token is spent", "nodectl", "join", token)
}

func TestRollBackAFullStore(t *testing.T) {
	earlier := earlierPrograms(t, previousRelease)
	n := fullStore(t).Nodes[0]
	n.WriteFile("/etc/corebox/services.d/web.conf", "PORT=80\nCHECK=none\n")
	await(t, n, n.Address.String(), lookup("A", "web.service")...)
	n.MustRun("kvctl", "put", "/corebox/update/from-the-reserve", "kept")
	n.PowerOff() // so that the earlier release replays the log
	n.Programs = earlier
	n.WriteFile("/etc/corebox/kvd.env", "")
	n.PowerOn()
	await(t, n, "kept", "kvctl", "get", "/corebox/update/from-the-reserve")
	n.MustRun("kvctl", "alarm", "disarm")
	put(t, n, "/more", "x")
	await(t, n, `"health":"true"`, "curl", "-s", "http://"+local.Loopback+"/health")
}
