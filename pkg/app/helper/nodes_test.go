//go:build full

package helper_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/applets"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestMain(m *testing.M) {
	table := slices.DeleteFunc(applets.Table(), func(a cli.Applet) bool {
		return !slices.Contains([]string{"appctl", "box", "boxd", "boxnet", "boxshim", "kvctl", "kvd", "nodectl", "noded", "runc", "sshd"}, a.Name)
	})
	box, _ := table.Find("box")
	clustertest.Main(m, append(table, cli.Applet{Name: "docker-buildx", Main: box.Main})) // which Compose runs for a build
}

// A lab is nodes that run the real kvd, noded and boxd. Each finds the same registry on its loopback address.
type lab struct {
	*clustertest.Cluster
	t        *testing.T
	registry http.Handler
	private  atomic.Bool // the registry wants the login alice:canary-password
	first    *node
}

type node struct {
	*clustertest.Node
	t        *testing.T
	boxd     *exec.Cmd
	registry *http.Server
}

func newLab(t *testing.T, labels string) *lab {
	l := &lab{Cluster: clustertest.New(t), t: t, registry: registry.New(registry.Logger(log.New(io.Discard, "", 0)))}
	l.first = l.add()
	l.first.MustRun("nodectl", "init", "--subnet", clustertest.Subnet, "--label", labels)
	l.first.push("app:1", "one")
	return l
}

func (l *lab) serveRegistry(w http.ResponseWriter, r *http.Request) {
	if _, password, _ := r.BasicAuth(); l.private.Load() && password != "canary-password" {
		w.Header().Set("WWW-Authenticate", `Basic realm="lab"`)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	l.registry.ServeHTTP(w, r)
}

func (l *lab) join(ticket ...string) *node {
	n := l.add()
	n.MustRun("nodectl", "join", l.first.MustRun(append([]string{"nodectl", "ticket"}, ticket...)...))
	l.first.await(n.Name+" "+n.Address.String()+" healthy", "nodectl nodes")
	return n
}

func (l *lab) add() *node {
	t := l.t
	n := &node{Node: l.Add(), t: t}
	n.Env = append(n.Env, "DOCKER_HOST=unix://"+n.Root.Path("/run/docker.sock"))
	n.WriteFile("/usr/bin/systemd-run", "#!/bin/sh\n")
	require.NoError(t, os.Chmod(n.Root.Path("/usr/bin/systemd-run"), 0o755))
	for _, name := range []string{"systemctl", "box"} {
		program, err := exec.LookPath(name)
		require.NoError(t, err)
		require.NoError(t, os.Symlink(program, n.Root.Path("/usr/bin/"+name)))
	}
	var listener net.Listener
	require.NoError(t, n.Do(func() (err error) {
		listener, err = net.Listen("tcp", "127.0.0.1:5000")
		return err
	}))
	server := &http.Server{Handler: http.HandlerFunc(l.serveRegistry)}
	n.registry = server
	go func() { _ = server.Serve(listener) }() // until Close
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	n.PowerOn()
	n.startEngine()
	t.Cleanup(func() {
		n.PowerOff()
		n.sh("box ps -aq | xargs -r box rm -f")
		n.stopEngine()
	})
	return n
}

func (n *node) startEngine() {
	n.boxd = n.Command("boxd", "-H", "unix://"+n.Root.Path("/run/docker.sock"), "--data-root", "boxd", "--exec-root", "exec")
	require.NoError(n.t, n.Start(n.boxd))
	n.await("Server", "box version")
}

func (n *node) stopEngine() {
	require.NoError(n.t, n.boxd.Process.Signal(syscall.SIGTERM))
	require.NoError(n.t, n.boxd.Wait())
}

// push makes an image of busybox whose file /version has a text, and leaves it only in the registry.
func (n *node) push(name, version string) {
	n.sh(`mkdir -p fs/bin fs/tmp; cp /bin/busybox fs/bin; for t in sh sleep cat httpd wget nslookup; do ln -sf busybox fs/bin/$t; done
		echo ` + version + ` >fs/version; image=127.0.0.1:5000/` + name + `
		tar -C fs -c . | box import -c 'STOPSIGNAL KILL' - $image; box push $image; box rmi $image`)
}

func (n *node) sh(script string) string {
	n.t.Helper()
	return n.MustRun("sh", "-ec", script)
}

func (n *node) try(script string) (output string, err error) {
	output, err = n.Run("sh", "-ec", script)
	return strings.Join(strings.Fields(fmt.Sprint(output, " ", err)), " "), err
}

// says runs a script that has to succeed and print some texts. Runs of spaces count as one.
func (n *node) says(script string, want ...string) string {
	n.t.Helper()
	output, err := n.try(script)
	if err != nil {
		n.t.Fatal(output)
	}
	n.contains(script, output, want)
	return output
}

func (n *node) refuses(script string, want ...string) string {
	n.t.Helper()
	output, err := n.try(script)
	if err == nil {
		n.t.Fatalf("%s succeeded: %s", script, output)
	}
	n.contains(script, output, want)
	return output
}

func (n *node) contains(script, output string, want []string) {
	n.t.Helper()
	for _, text := range want {
		if !strings.Contains(output, text) {
			n.t.Errorf("%s on %s: no %q in: %s", script, n.Name, text, output)
		}
	}
}

func (n *node) await(want, script string) {
	n.t.Helper()
	clustertest.Eventually(n.t, func() error {
		if output, _ := n.try(script); !strings.Contains(output, want) {
			return fmt.Errorf("%s on %s: no %q in: %s", script, n.Name, want, output)
		}
		return nil
	})
}

// running returns the names of the containers that run.
func (n *node) running() string {
	n.t.Helper()
	return n.sh("box ps --format '{{.Names}}' | sort | xargs")
}

func (n *node) runs(want string) {
	n.t.Helper()
	if got := n.running(); got != want {
		n.t.Errorf("%s runs %q, want %q", n.Name, got, want)
	}
}

// start identifies a run of a container.
func (n *node) start(container string) string {
	n.t.Helper()
	return n.sh("box inspect -f '{{.Id}} {{.State.StartedAt}}' " + container)
}

func (n *node) get(ctx context.Context, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	response, err := (&http.Transport{DialContext: n.Dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	body, err := io.ReadAll(response.Body)
	return strings.TrimSpace(string(body)), err
}
