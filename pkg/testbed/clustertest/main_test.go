package clustertest_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/applets/network/sshd"
	"github.com/corebox-os/corebox/applets/node/kvctl"
	"github.com/corebox-os/corebox/applets/node/kvd"
	"github.com/corebox-os/corebox/applets/node/nodectl"
	"github.com/corebox-os/corebox/applets/node/noded"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestMain(m *testing.M) {
	clustertest.Main(m, append(cli.Table{
		{Name: "appeal", Main: appealAsLockedNode},
		{Name: "dying", Main: dying},
		{Name: "kvctl", Main: kvctl.Main},
		{Name: "kvd", Main: kvd.Main},
		{Name: "nodectl", Main: nodectl.Main},
		{Name: "noded", Main: noded.Main},
		{Name: "rebootlock", Main: rebootLock},
		{Name: "sshd", Main: sshd.Main},
	}, engineApplets()...))
}

type node = clustertest.Node

func deadline(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// refused runs a command that has to fail with a reason.
func refused(t *testing.T, n *node, reason string, args ...string) {
	t.Helper()
	if output, err := n.Run(args...); err == nil || !strings.Contains(err.Error()+output, reason) {
		t.Errorf("%.80s: got %v, %q; want a failure with %q", strings.Join(args, " "), err, output, reason)
	}
}

// await repeats a command until its output or error has a text. Runs of spaces count as one.
func await(t *testing.T, n *node, want string, args ...string) {
	t.Helper()
	clustertest.Eventually(t, func() error {
		output, err := n.Run(args...)
		if !strings.Contains(strings.Join(strings.Fields(fmt.Sprint(output, " ", err)), " "), want) {
			return fmt.Errorf("%v on %s: no %q in %v\n%s", args, n.Name, want, err, output)
		}
		return nil
	})
}

// put writes a key as soon as the node can.
func put(t *testing.T, n *node, key, value string) {
	t.Helper()
	await(t, n, "OK", "kvctl", "put", key, value)
}

// anonymous is kvctl as a user without a certificate.
func anonymous(args ...string) []string {
	return append([]string{"kvctl", "--endpoints", "127.0.0.1:2379"}, args...)
}

func awaitPhase(t *testing.T, n *node, phase string) {
	t.Helper()
	await(t, n, "state "+phase, "nodectl", "cluster")
}

func readFile(t *testing.T, n *node, path string) string {
	t.Helper()
	data, err := os.ReadFile(n.Root.Path(path))
	require.NoError(t, err)
	return string(data)
}

// add returns a new node that is running, alone.
func add(c *clustertest.Cluster) *node {
	n := c.Add()
	n.PowerOn()
	return n
}

// credentials writes them on a node, and returns their directory.
func credentials(n *node, name, role string) string {
	dir := n.Root.Path(name)
	n.MustRun("nodectl", "credentials", name, "--role", role, "--dir", dir)
	return dir
}

// shell runs a script with the environment of a credentials directory.
func shell(dir, script string) []string {
	return []string{"sh", "-ec", `cd "$0"; . ./env; ` + script, dir}
}
