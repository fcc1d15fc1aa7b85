//go:build full

package clustertest_test

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestContainersThatCrashAreProblems(t *testing.T) {
	t.Parallel()
	n := clustertest.Start(t, 1).Nodes[0]
	socket := "unix://" + n.Root.Path("/run/docker.sock")
	n.Env = append(n.Env, "DOCKER_HOST="+socket)
	engine := n.Command("boxd", "-H", socket, "--data-root", "boxd", "--exec-root", "run/boxd")
	require.NoError(t, n.Start(engine))
	t.Cleanup(func() {
		n.MustRun("box", "rm", "-fv", "shop-db-1")
		require.NoError(t, engine.Process.Signal(syscall.SIGTERM))
		require.NoError(t, engine.Wait())
	})
	await(t, n, "Server", "box", "version")
	n.MustRun("sh", "-ec", "mkdir -p fs/bin; for t in sh sleep cat; do cp /bin/busybox fs/bin/$t; done; tar -C fs -c . | box import - busybox")
	n.MustRun(setSecret("pw", "good", "--all")...)
	n.MustRun("box", "run", "-d", "--name", "shop-db-1", "--network", "none", "--stop-signal", "KILL", "--restart", "always",
		"--label", "com.docker.compose.project=shop", "--label", "com.docker.compose.service=db", "--label", "io.corebox.group.secrets=pw",
		"--mount", "type=bind,target=/pw,source="+n.Root.Path("/run/corebox/secrets/pw"),
		"busybox", "sh", "-c", `echo started; [ "$(cat /pw)" = good ] && exec sleep 1000`)

	n.MustRun("nodectl", "restart", "shop/db")
	if got := n.MustRun("nodectl", "logs", "--container", "db"); strings.Count(got, "n1 db: started") != 2 {
		t.Errorf("the logs after one restart:\n%s", got)
	}
	refused(t, n, "the container shop-db-1 has exited with 1", setSecret("pw", "bad")...)
	await(t, n, "n1: workload shop-db-1: it keeps restarting", "nodectl", "nodes")
	n.MustRun(setSecret("pw", "good")...)
	await(t, n, "n1 10.77.0.1 healthy", "nodectl", "nodes")
}

func TestChangedSecretRestartsNodeByNode(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	a := f.Nodes[0]
	a.MustRun(setSecret("pw", "one", "--all")...)
	a.MustRun(setSecret("pw", "two", "--restart", "web.service")...)
	f.took(t, n1Alone, n2Alone)

	refused(t, a, "web.service has failed (exit-code); the other nodes keep the previous value", setSecret("pw", "bad")...)
	if got := readFile(t, a, local.SecretsDir+"/pw") + readFile(t, f.Nodes[1], local.SecretsDir+"/pw"); got != "badtwo" && got != "twobad" {
		t.Errorf("after a bad value the nodes have %q", got)
	}
	a.MustRun(setSecret("pw", "three")...)
	for _, n := range f.Nodes {
		awaitSecret(t, n, "pw", "three")
	}
}

func TestFailedUnitOfAGroupIsAProblem(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	a := f.Nodes[0]
	systemctl, err := exec.LookPath("systemctl")
	require.NoError(t, err)
	for _, n := range f.Nodes {
		n.WriteFile("/usr/bin/systemd-run", "#!/bin/sh\n")
		require.NoError(t, os.Chmod(n.Root.Path("/usr/bin/systemd-run"), 0o755))
		require.NoError(t, os.Symlink(systemctl, n.Root.Path("/usr/bin/systemctl")))
	}
	a.WriteFile("/web.bu", "variant: fcos\nversion: 1.5.0\nsystemd: {units: [{name: web.service, contents: \"[Service]\\nExecStart=/usr/bin/systemctl\"}]}\n")
	a.MustRun("nodectl", "group", "set", "web", "-f", "web.bu", "--settle", "0s")
	for _, want := range []string{"n2: workload web.service: it has failed (exit-code)", "n2 10.77.0.2 healthy"} {
		f.mu.Lock()
		f.failed["n2"] = !f.failed["n2"]
		f.mu.Unlock()
		await(t, a, want, "nodectl", "nodes")
	}
}
