//go:build full

package clustertest_test

import (
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/applets"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func engineApplets() cli.Table {
	return slices.DeleteFunc(applets.Table(), func(a cli.Applet) bool {
		return !slices.Contains([]string{"box", "boxd", "boxshim", "runc"}, a.Name)
	})
}

func TestMigrateToANodeAndDockerFromALaptop(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	for _, n := range c.Nodes {
		socket := "unix://" + n.Root.Path("/run/docker.sock")
		n.Env = append(n.Env, "DOCKER_HOST="+socket)
		engine := n.Command("boxd", "-H", socket, "--data-root", "boxd", "--exec-root", "run/boxd")
		require.NoError(t, n.Start(engine))
		t.Cleanup(func() {
			_, _ = n.Run("box", "rm", "-fv", "web") // only one node has it
			require.NoError(t, engine.Process.Signal(syscall.SIGTERM))
			require.NoError(t, engine.Wait())
		})
		await(t, n, "Server", "box", "version")
	}
	a.MustRun("sh", "-ec", "mkdir -p fs/bin; for t in sh sleep cat; do cp /bin/busybox fs/bin/$t; done; tar -C fs -c . | box import - busybox")
	a.MustRun("box", "run", "-d", "--name", "web", "--network", "none", "--stop-signal", "KILL", "-v", "web:/data", "busybox", "sleep", "1000")
	a.MustRun("box", "exec", "web", "sh", "-c", "echo kept >/data/file")
	refused(t, a, `no node is named "n9"`, "box", "migrate", "web", "--to", "n9")
	a.MustRun("box", "migrate", "web", "--to", "n2")
	await(t, b, "kept", "box", "exec", "web", "cat", "/data/file")

	laptop, docker := c.Add(), "export DOCKER_HOST=tcp://10.77.0.2:2376; "
	operator := credentials(a, "alice", "operator")
	await(t, laptop, "busybox", shell(operator, "docker images")...)
	await(t, laptop, "PIPED", shell(operator, docker+"echo piped | docker exec -i web cat | tr a-z A-Z")...)
	refused(t, laptop, "needs the role operator", shell(credentials(a, "bob", "reader"), docker+"docker ps")...)
}
