//go:build full

package clustertest_test

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestIdenticalConfigsFormOneCluster(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t)
	a, b, d := c.Add(), c.Add(), c.Add()
	config := "TOKEN=" + a.MustRun("nodectl", "ticket", "--new", "--peers", "10.77.0.1,10.77.0.2,10.77.0.3") + "\nLABELS=role=web\n"
	for _, n := range c.Nodes {
		n.WriteFile(local.ConfigFile, config)
		n.WriteFile("/proc/sys/kernel/hostname", "corebox\n")
	}
	b.PowerOn()
	d.PowerOn()
	await(t, b, "state joining: 10.77.0.1:2381", "nodectl", "cluster")
	a.PowerOn()
	c.AwaitVoters(b, 3)
	await(t, a, fmt.Sprintf("corebox-%.8s 10.77.0.3 healthy voter dev - role=web", readFile(t, d, "/etc/machine-id")), "nodectl", "nodes")
	if info, err := os.Stat(b.Root.Path(local.ConfigFile)); err != nil || info.Mode() != 0o600 {
		t.Errorf("the token is not hidden from other users: %v, %v", info, err)
	}

	_, rest, _ := strings.Cut(readStatus(t, a.Pid("noded")), "RssAnon:")
	kib, err := strconv.Atoi(strings.Fields(rest)[0])
	require.NoError(t, err)
	if t.Logf("noded: %d KiB anonymous", kib); kib > 15<<10 {
		t.Errorf("noded has %d KiB of anonymous memory, more than 15 MiB", kib)
	}
}

func readStatus(t *testing.T, pid int) string {
	return readFile(t, &node{Root: "/"}, fmt.Sprintf("/proc/%d/status", pid))
}
