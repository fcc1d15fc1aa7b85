//go:build full

package clustertest_test

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
	"github.com/corebox-os/corebox/pkg/testbed/workstation"
)

func TestContextRenews(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 1)
	n, w := c.Nodes[0], workstation.New(t, c)
	w.StartSSH(n)
	address := " root@" + w.Forward(n, "22")
	both(w.Node, "nodectl context add long --user alice"+address)
	both(w.Node, "nodectl context add short --user bob --role reader --ttl 20s"+address)
	both(w.Node, "nodectl context add gone --user carol --ttl 20s"+address)
	n.MustRun("nodectl", "credentials", "--revoke", "carol")
	expires := pki.Certificates(readFile(t, w.Node, ".config/corebox/contexts/gone/cert.pem"))[0].NotAfter
	clustertest.Eventually(t, func() error {
		if time.Now().Before(expires) {
			return errors.New("the certificates are still valid")
		}
		return nil
	})

	both(w.Node, "nodectl nodes --context short & kvctl get a --context short; wait $!")
	refused(t, w.Node, "permission denied", "kvctl", "put", "a", "b", "--context", "short")
	refused(t, w.Node, "were revoked", "nodectl", "nodes", "--context", "gone")

	both(n, "nodectl ca rotate; nodectl ca retire")
	await(t, w.Node, "alice operator valid", "nodectl", "credentials", "--list")
	refused(t, w.Node, "were revoked", "nodectl", "nodes", "--context", "gone")
}

func TestContextSurvivesItsLogin(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 1)
	n, w := c.Nodes[0], workstation.New(t, c)
	w.StartSSH(n)
	both(w.Node, "nodectl context add prod root@"+w.Forward(n, "22"))

	// Ctrl-C goes to the whole process group, and the lock must still be released.
	before := w.Logins()
	lock := w.Command("sh", "-c", "exec kvctl lock job --ttl 600 >held")
	lock.SysProcAttr.Setpgid = true
	require.NoError(t, w.Start(lock))
	await(t, w.Node, "job/", "cat", "held")
	require.NoError(t, syscall.Kill(-lock.Process.Pid, syscall.SIGINT))
	require.NoError(t, lock.Wait())
	require.Empty(t, n.MustRun("kvctl", "get", "--prefix", "job"))
	require.Equal(t, before+1, w.Logins())
	require.ErrorIs(t, syscall.Kill(-lock.Process.Pid, 0), syscall.ESRCH, "ssh is left running")

	require.NoError(t, w.Start(w.Command("sh", "-c", "exec kvctl watch key --rev 1 >seen")))
	put(t, n, "key", "before")
	await(t, w.Node, "before", "cat", "seen")
	n.PowerOff()
	n.PowerOn()
	put(t, n, "key", "after")
	await(t, w.Node, "after", "cat", "seen")
}

func TestContextWithSeveralAddresses(t *testing.T) {
	t.Parallel()
	c := startWithJournals(t, 1)
	replica, watcher, bastion := c.Nodes[0], c.Nodes[1], c.Add()
	w := workstation.New(t, c)
	for _, n := range []*node{replica, watcher, bastion} {
		w.StartSSH(n)
	}
	w.ConfigureSSH("Host 10.77.*\nProxyJump " + w.Forward(bastion, "22"))
	// Only the agent has the key.
	w.Env = append(w.Env, "SSH_AUTH_SOCK="+w.Root.Path("agent"))
	require.NoError(t, w.Start(w.Command("ssh-agent", "-D", "-a", w.Root.Path("agent"))))
	await(t, w.Node, "Identity added", "sh", "-c", "ssh-add key 2>&1 && rm key")

	refused(t, w.Node, "sudo on a node with a replica", "nodectl", "context", "add", "prod", "root@10.77.0.2")
	both(w.Node, "nodectl context add prod root@10.77.0.2 root@10.77.0.1")
	require.Regexp(t, `(?s)journal of n.*journal of n`, both(w.Node, "nodectl logs"))

	watcher.Partition()
	require.Contains(t, both(w.Node, "nodectl logs --node n1"), "journal of n1")
	before := w.Logins()
	refused(t, w.Node, "n2: cannot reach 10.77.0.2:2382 through ssh://root@10.77.0.1", "nodectl", "logs")
	require.Equal(t, before+1, w.Logins(), "it must start with the address that worked")

	// A node that is up, but cut off from the store, is passed over too.
	watcher.MustRun("nft", "table ip cut { chain out { type filter hook output priority 0; ip daddr 10.77.0.1 drop; }; }")
	watcher.Heal()
	awaitPhase(t, watcher, "partitioned")
	both(w.Node, "rm .config/corebox/contexts/prod/last; kvctl put a b")
}
