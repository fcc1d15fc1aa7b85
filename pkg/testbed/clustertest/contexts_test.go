package clustertest_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
	"github.com/corebox-os/corebox/pkg/testbed/workstation"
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

	require.Contains(t, both(w.Node, "nodectl context add view root@server --user bob --role reader"), "same cluster as the context prod")
	refused(t, w.Node, "--build-on: permission denied", "nodectl", "group", "set", "shop", "--context", "view", "--build-on", "n1")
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

	// A spare address is tested, although the first one works.
	for _, verb := range []string{"update prod", "add spare --user carol"} {
		output = both(w.Node, "nodectl context "+verb+" ssh://server ssh://127.0.0.1:1")
		require.Contains(t, output, "ssh://127.0.0.1:1 is stored, but does not work")
		require.NotContains(t, output, "ssh://server is stored")
	}
	require.Empty(t, both(w.Node, "nodectl context update prod ssh://server root@server"))

	both(w.Node, "nodectl credentials --revoke bob")
	await(t, w.Node, "was revoked", "nodectl", "nodes", "--context", "view")
	require.NotContains(t, both(w.Node, "nodectl credentials --list"), "bob")
	require.True(t, strings.HasSuffix(both(w.Node, "nodectl context rm prod; nodectl context show"), "\ndefault"))
	refused(t, w.Node, "nodectl context use", "nodectl", "nodes")

	n.WriteFile("/etc/ssh/authorized_keys.d/root", `restrict,command="nodectl context dial-stdio" `+readFile(t, w.Node, "key.pub"))
	refused(t, w.Node, "may only use the relay", "nodectl", "context", "add", "prod", "root@server")
	n.WriteFile("/etc/ssh/authorized_keys.d/root", "")
	refused(t, w.Node, "try ssh://core@server", "nodectl", "context", "add", "prod", "root@server")
}

func TestContextOfALostLaptop(t *testing.T) {
	t.Parallel()
	c := startWithJournals(t, 0)
	n, w := c.Nodes[0], workstation.New(t, c)
	w.StartSSH(n)
	addProd := "nodectl context add --replace --user ann --role operator prod root@" + w.Forward(n, "22")
	require.NotContains(t, both(w.Node, addProd), "--revoke")
	_, advice, _ := strings.Cut(both(w.Node, addProd), "in its cluster: ")
	revokeOld, _, _ := strings.Cut(advice, "\n")
	require.Equal(t, 1, strings.Count(both(w.Node, "nodectl credentials --list"), both(w.Node, "uname -n")+" (in use)"))
	refused(t, w.Node, "lock yourself out", "nodectl", "credentials", "--revoke", "ann")
	require.Contains(t, both(w.Node, revokeOld), "revoked 1")

	put(t, n, "key", "value")
	verbs := map[string]string{"watch": "key --rev 1", "lock": "key", "elect": "key2 me"}
	for verb, operands := range verbs {
		require.NoError(t, w.Start(w.Command("sh", "-c", fmt.Sprintf("exec >%s 2>&1; kvctl %[1]s %s || echo has failed", verb, operands))))
		await(t, w.Node, "key", "cat", verb)
	}
	n.MustRun("nodectl", "credentials", "--revoke", "ann")
	for verb := range verbs {
		await(t, w.Node, "has failed", "cat", verb)
		require.Contains(t, readFile(t, w.Node, verb), "revoked")
	}
	await(t, w.Node, addProd, "nodectl", "nodes")
	require.NotContains(t, both(w.Node, "! nodectl install root@203.0.113.99"), "--new-cluster")
	require.Contains(t, both(w.Node, addProd+" 2>/dev/null; nodectl context rm prod"), "credentials --revoke")
}

// installedSSH lets only a context's commands through. The installer's would see the test's host, and get the file facts.
const installedSSH = `#!/bin/sh
case "$*" in
*"nodectl context"*) exec bin/real-ssh "$@" ;;
*" rm "*) sed -i /^unfinished/d facts ;;
*) cat facts ;;
esac`

func TestInstallOnAMember(t *testing.T) {
	t.Parallel()
	c := startWithJournals(t, 0)
	n, w := c.Nodes[0], workstation.New(t, c)
	w.StartSSH(n)
	both(w.Node, "cp -p bin/ssh bin/real-ssh; cat >bin/ssh <<'END'\n"+installedSSH+"\nEND")
	w.WriteFile("facts", "stage=the installed system\nhostname=n1\nmember=yes\nstate="+strings.ReplaceAll(readFile(t, n, local.StateFile), "\n", "")+"\n")
	install := "nodectl install --yes root@" + w.Forward(n, "22") + " "
	refuses := func(options, reason string) { refused(t, w.Node, reason, strings.Fields(install+options)...) }

	refuses("", "nodectl context add")
	refuses("--new-cluster --name n1", "cannot start a new cluster")
	refuses("--new-cluster --credentials alice", "cannot be combined")
	both(w.Node, "echo unfinished=yes >>facts")
	refuses("--new-cluster --name staging", "cannot start a new cluster")
	require.Contains(t, both(w.Node, install+"--new-cluster --name n1"), "context is now n1")
	require.NotContains(t, readFile(t, w.Node, "facts"), "unfinished")
	refuses("--new-cluster", "of the context n1, and it cannot start a new cluster")
	both(w.Node, "echo unfinished=yes >>facts")
	require.Regexp(t, "(?s)no cluster is started.*NODECTL_CONTEXT overrides", both(w.Node, "NODECTL_CONTEXT=default "+install+"--new-cluster --name n1"))
	both(w.Node, install+"--name n1 --subnet 10.77.0.0/24")

	refuses("--new-cluster --name staging", "already the node n1 of the context n1")
	refuses("--name staging", "--name does not")
	refuses("--subnet 10.9.0.0/24", "--subnet does not")
	refuses("--no-cluster", "--no-cluster does not")
	refuses("--ssh-key key.pub", "not installed with this --ssh-key")
	both(w.Node, `sed -i 's/"id": "/&0/g' facts`)
	refuses("", "another cluster")
	both(w.Node, "nodectl context use default")
	refuses("--name staging", "of the context n1")
	both(w.Node, `sed -i 's/^state={/&"expelled": "it was removed",/' facts`)
	refuses("", "it was removed; run 'sudo nodectl leave'")
	require.Equal(t, 1, strings.Count(both(n, "nodectl credentials --list"), "operator"))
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
