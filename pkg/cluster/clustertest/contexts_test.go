package clustertest_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/clustertest"
	"github.com/corebox-os/corebox/pkg/internal/testing/workstation"
)

// both returns the standard output and error of a script.
func both(n *node, script string) string { return n.MustRun("sh", "-ec", "exec 2>&1; "+script) }

// startWithJournals returns a replica and so many watchers, on which `nodectl logs` prints "journal of NAME".
func startWithJournals(t *testing.T, watchers int) *clustertest.Cluster {
	c := clustertest.New(t)
	for i := range 1 + watchers {
		n := c.Add()
		n.WriteFile("bin/journalctl", fmt.Sprintf("#!/bin/sh\necho '{\"__REALTIME_TIMESTAMP\":\"1\",\"MESSAGE\":\"journal of %s\"}'\n", n.Name))
		require.NoError(t, os.Chmod(n.Root.Path("bin/journalctl"), 0o755))
		n.Env = []string{"PATH=" + n.Root.Path("bin") + ":" + os.Getenv("PATH")}
		n.PowerOn()
		if i == 0 {
			n.MustRun("nodectl", "init")
		} else {
			n.MustRun("nodectl", "join", c.Nodes[0].MustRun("nodectl", "ticket", "--watcher"))
		}
	}
	return c
}

func TestContextOverSSH(t *testing.T) {
	t.Parallel()
	c := startWithJournals(t, 0)
	n, w := c.Nodes[0], workstation.New(t, c)
	w.StartSSH(n, "-o", "DisableForwarding=yes")
	w.ConfigureSSH("Host server\nHostName " + w.Forward(n, "22") + "\nRequestTTY force\nRemoteCommand tmux\nLocalForward 8080 127.0.0.1:80")

	refused(t, w.Node, "nodectl context add", "nodectl", "nodes")
	require.Equal(t, "the current context is now prod", both(w.Node, "nodectl context add prod ssh://server --user alice"))
	require.Regexp(t, `prod \* +alice +operator +\S+ +ssh://server`, both(w.Node, "nodectl context ls"))
	require.NotContains(t, both(w.Node, "cat .config/corebox/contexts/prod/*"), "DOCKER_HOST")
	require.Empty(t, both(w.Node, "find .config/corebox -perm /077"))

	before := w.Logins()
	output := both(w.Node, "nodectl logs")
	require.Contains(t, output, "journal of n1")
	require.NotContains(t, output, "cluster:")
	require.Equal(t, before+1, w.Logins(), "one login must serve a whole command")
	require.Contains(t, both(w.Node, "nodectl label n1 role=web"), "cluster: prod (ssh://server)")
	require.Equal(t, "cluster: prod (ssh://server)\nOK", both(w.Node, "kvctl put greeting hello"))
	require.Contains(t, both(w.Node, "kvctl endpoint health --cluster"), "is healthy")
	require.Contains(t, both(w.Node, "kvctl quota set g --keys 77; kvctl quota list"), "77")

	both(w.Node, "nodectl context add view root@server --user bob --role reader")
	require.Equal(t, "prod", both(w.Node, "nodectl context show"))
	require.Equal(t, "hello", both(w.Node, "kvctl --context view get greeting --print-value-only"))
	refused(t, w.Node, "permission denied", "env", "NODECTL_CONTEXT=view", "kvctl", "put", "a", "b")
	refused(t, w.Node, "permission denied", "nodectl", "--context", "view", "exec", "shop/web")
	refused(t, w.Node, "needs a name", "nodectl", "label", "n1", "a=b", "--context", "")
	refused(t, w.Node, "not a corebox node", "nodectl", "label", "n1", "a=b", "--credentials", "")

	// What does not work replaces nothing.
	refused(t, w.Node, "exists", "nodectl", "context", "add", "prod", "ssh://server")
	refused(t, w.Node, "Permission denied", "nodectl", "context", "add", "prod", "ssh://nobody@server", "--replace")
	refused(t, w.Node, "Permission denied", "nodectl", "context", "update", "prod", "ssh://nobody@server")

	both(w.Node, "nodectl credentials --revoke bob")
	await(t, w.Node, "was revoked", "nodectl", "nodes", "--context", "view")
	require.NotContains(t, both(w.Node, "nodectl credentials --list"), "bob")
	require.True(t, strings.HasSuffix(both(w.Node, "nodectl context rm prod; nodectl context show"), "\ndefault"))
}

func TestCredentialsBehindNAT(t *testing.T) {
	t.Parallel()
	c := startWithJournals(t, 0)
	n, w := c.Nodes[0], workstation.New(t, c)
	public, dir := w.Forward(n, "2376-2382"), credentials(n, "alice", "operator")

	both(w.Node, "nodectl context add prod 203.0.113.99 "+public+" --credentials "+dir)
	require.Contains(t, both(w.Node, "nodectl logs"), "journal of n1")

	n.WriteFile("alice/endpoints", "https://"+public+":2379\n")
	require.Contains(t, both(w.Node, "nodectl logs --credentials "+dir), "journal of n1")
	require.NotContains(t, both(w.Node, "NODECTL_CREDENTIALS="+dir+" nodectl label n1 a=b"), "cluster:")
}
