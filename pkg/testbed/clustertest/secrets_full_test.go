//go:build full

package clustertest_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func powerCycleAll(nodes ...*node) {
	for _, n := range nodes {
		n.PowerOff()
	}
	for _, n := range nodes {
		n.PowerOn() // with an empty /run
	}
}

func TestSecretsAndLogsWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 4, "--replicas", "3")
	a, watcher := c.Nodes[0], c.Nodes[3]
	c.AwaitVoters(a, 3)
	a.MustRun(setSecret("db", "value", "--all")...)
	c.Nodes[1].PowerOff()
	c.Nodes[2].PowerOff()
	powerCycleAll(a, watcher)
	awaitSecret(t, a, "db", "value")
	awaitSecret(t, watcher, "db", "value")
	await(t, a, "NODE NAME IMAGE STATUS PORTS <nil>", "nodectl", "ps", "--node", "n1", "--node", "n4")
	refused(t, a, "2 of 4 nodes failed", "nodectl", "ps")
}

func TestContainersAcrossNodes(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2, "--replicas", "1")
	a, b := c.Nodes[0], c.Nodes[1]
	b.Env = append(b.Env, "DOCKER_HOST=unix://"+b.Root.Path("/run/docker.sock"))
	engine := b.Command("boxd", "-H", "unix://"+b.Root.Path("/run/docker.sock"), "--data-root", "boxd", "--exec-root", "run/boxd")
	require.NoError(t, b.Start(engine))
	t.Cleanup(func() {
		b.MustRun("box", "rm", "-f", "db", "stopped", "terminal")
		require.NoError(t, engine.Process.Signal(syscall.SIGTERM))
		require.NoError(t, engine.Wait())
	})
	await(t, b, "Server", "box", "version")
	b.MustRun("sh", "-ec", "mkdir -p fs/bin; for t in sh sleep cat; do cp /bin/busybox fs/bin/$t; done; tar -C fs -c . | box import - busybox")

	a.MustRun(setSecret("db", "first-value", "--all")...)
	b.MustRun("box", "run", "-d", "--name", "db", "--network", "none", "--stop-signal", "KILL",
		"--mount", "type=bind,readonly,target=/run/secrets/db,source="+b.Root.Path(local.SecretsDir+"/db"),
		"busybox", "sh", "-c", `echo "using $(cat /run/secrets/db)" >&2; exec sleep 1000`)
	b.MustRun("box", "create", "--name", "stopped", "--network", "none", "busybox", "sleep", "1000")
	b.MustRun("box", "run", "-d", "-t", "--name", "terminal", "--network", "none", "busybox", "sh", "-c", "echo typed")
	change := func(value string) {
		t.Helper()
		a.MustRun(setSecret("db", value, "--all", "--restart-container", "db,stopped,absent")...)
		if got := b.MustRun("box", "exec", "db", "cat", "/run/secrets/db"); got != value {
			t.Errorf("the container has %q, want %q", got, value)
		}
	}
	change("second-value")

	// It is started before its secret arrives, as at a boot.
	a.MustRun("nodectl", "secret", "delete", "db")
	awaitSecret(t, b, "db", "")
	refused(t, b, "secrets/db", "box", "restart", "db")
	change("third-value")

	await(t, a, "n2 db: using [redacted]", "nodectl", "logs", "--container", "db", "-n", "1")
	await(t, a, `"source":"terminal","message":"typed"}`, "nodectl", "logs", "--container", "terminal", "--follow", "-o", "json")
	await(t, a, "n2 stopped busybox Created", "nodectl", "ps", "--all")
	if got := strings.Join(strings.Fields(a.MustRun("nodectl", "ps")), " "); !strings.Contains(got, "n2 db busybox Up") || strings.Contains(got, "stopped") {
		t.Errorf("nodectl ps: %s", got)
	}
}

func TestSecretsSurviveARotationAndARestore(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2, "--replicas", "1")
	a, b := c.Nodes[0], c.Nodes[1]
	a.MustRun("nodectl", "label", "n2", "role=db")
	a.MustRun(setSecret("db", "before", "--selector", "role=db")...)

	a.MustRun("nodectl", "ca", "rotate", "--retire")
	powerCycleAll(b)
	awaitSecret(t, b, "db", "before")

	await(t, a, "Snapshot saved", "kvctl", "snapshot", "save", "store.db")
	a.MustRun(setSecret("db", "after")...)
	a.MustRun(setSecret("later", "after", "--all")...)
	awaitSecret(t, b, "later", "after")
	a.PowerOff()
	blank := add(c)
	blank.MustRun("nodectl", "init", "--from-backup", a.Root.Path("store.db"))
	awaitSecret(t, b, "db", "before")
	awaitSecret(t, b, "later", "")
	await(t, blank, "db role=db 1/1", "nodectl", "secret", "list")

	b.MustRun("nodectl", "leave", "--force")
	awaitSecret(t, b, "db", "")
}
