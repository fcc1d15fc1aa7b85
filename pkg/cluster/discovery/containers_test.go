package discovery

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/api"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/freezer"
	nodeengine "github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/node/resolv"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// A boxd is a real engine behind the node's Docker socket.
type boxd struct {
	*node
	config   engine.Config
	engine   *engine.Engine
	server   *http.Server
	docker   *client.Client
	accepted atomic.Int32
}

func newBoxd(n *node) *boxd {
	b := &boxd{node: n, config: enginetest.Config(n.T)}
	var err error
	b.docker, err = client.New(client.WithHost("unix://" + n.root.Path(nodeengine.Socket)))
	require.NoError(n.T, err)
	b.open()
	enginetest.Load(n.T, b.engine)
	n.Cleanup(func() {
		if b.engine == nil {
			b.open()
		}
		for _, c := range b.engine.List() {
			require.NoError(n.T, b.engine.Remove(c, engine.Removal{Force: true}))
		}
		b.close()
	})
	return b
}

func (b *boxd) open() {
	b.engine = enginetest.Open(b.T, b.config)
	listener, err := net.Listen("unix", b.root.Path(nodeengine.Socket))
	require.NoError(b.T, err)
	server := &http.Server{Handler: (&api.API{Engine: b.engine, Log: b.config.Log}).Handler()}
	server.ConnContext = func(ctx context.Context, _ net.Conn) context.Context { b.accepted.Add(1); return ctx }
	b.server = server
	go func() { _ = server.Serve(listener) }()
}

func (b *boxd) close() {
	require.NoError(b.T, b.server.Close())
	require.NoError(b.T, b.engine.Close())
	b.engine = nil
}

// create runs a web server whose check, if it has one, fails while /tmp/ill exists.
func (b *boxd) create(name string, port int, edit func(*container.Config, *container.HostConfig), labels ...string) {
	b.Helper()
	config := &container.Config{Image: "busybox", Cmd: []string{"httpd", "-f", "-h", "/etc"}, Labels: map[string]string{}}
	host := &container.HostConfig{}
	if port != 0 {
		host.PortBindings = network.PortMap{network.MustParsePort("80/tcp"): {{HostPort: fmt.Sprint(port)}}}
	}
	for _, label := range labels {
		key, value, _ := strings.Cut(label, "=")
		config.Labels[service.LabelPrefix+key] = value
	}
	if edit != nil {
		edit(config, host)
	}
	_, err := b.docker.ContainerCreate(b.Context(), client.ContainerCreateOptions{Name: name, Config: config, HostConfig: host})
	require.NoError(b.T, err)
	_, err = b.docker.ContainerStart(b.Context(), name, client.ContainerStartOptions{})
	require.NoError(b.T, err)
}

func healthcheck(interval time.Duration) func(*container.Config, *container.HostConfig) {
	return func(c *container.Config, _ *container.HostConfig) {
		c.Healthcheck = &container.HealthConfig{Test: []string{"CMD-SHELL", "test ! -e /tmp/ill"}, Interval: interval, Retries: 1}
	}
}

func (b *boxd) exec(name, script string) string {
	b.Helper()
	created, err := b.docker.ExecCreate(b.Context(), name, client.ExecCreateOptions{Cmd: []string{"sh", "-c", script}, TTY: true, AttachStdout: true})
	require.NoError(b.T, err)
	attached, err := b.docker.ExecAttach(b.Context(), created.ID, client.ExecAttachOptions{TTY: true})
	require.NoError(b.T, err)
	defer attached.Close()
	out, err := io.ReadAll(attached.Reader)
	require.NoError(b.T, err)
	return string(out)
}

func TestContainers(t *testing.T) {
	n := newNode(t)
	b := newBoxd(n)
	b.create("systemd-web", 8001, nil)
	b.create("renamed", 8002, nil, "name=api", "check=http /passwd")
	b.create("hidden", 8003, nil, "ignore=true")
	b.create("own", 8004, healthcheck(200*time.Millisecond))
	b.create("exec", 8005, nil, "check=exec test ! -e /tmp/ill && test -e /.dockerenv", "interval=200ms", "failures=1")
	b.create("typo", 8006, nil, "nmae=x")
	b.create("hangs", 8007, nil, "check=exec sleep 600; true", "timeout=300ms", "interval=1h")
	n.awaitServices("api:8002 exec:8005 own:8004 web:8001")
	n.await("timed out after 300ms.*container typo.*unknown label", n.status)
	n.await("^[01]\r\n$", func() string { return b.exec("hangs", "busybox ps | busybox grep -c '[0-9] sleep 600'") })
	_, err := b.docker.ContainerKill(t.Context(), "hangs", client.ContainerKillOptions{})
	require.NoError(t, err)

	b.exec("own", "touch /tmp/ill")
	b.exec("exec", "touch /tmp/ill")
	_, err = b.docker.ContainerPause(t.Context(), "renamed", client.ContainerPauseOptions{})
	require.NoError(t, err)
	_, err = b.docker.ContainerRename(t.Context(), "systemd-web", client.ContainerRenameOptions{NewName: "www"})
	require.NoError(t, err)
	n.awaitServices("www:8001")

	b.exec("own", "busybox rm /tmp/ill")
	_, err = b.docker.ContainerUnpause(t.Context(), "renamed", client.ContainerUnpauseOptions{})
	require.NoError(t, err)
	_, err = b.docker.ContainerKill(t.Context(), "www", client.ContainerKillOptions{})
	require.NoError(t, err)
	n.awaitServices("api:8002 own:8004")
}

func TestRegistrationsSurviveABoxdRestart(t *testing.T) {
	n := newNode(t)
	b := newBoxd(n)
	b.create("web-tcp", 8001, nil, "interval=100ms")
	b.create("web-own", 8002, healthcheck(time.Second), "interval=100ms")
	b.create("web-exec", 8003, nil, "check=exec true", "interval=100ms", "failures=1")
	b.create("dies", 8004, nil, "check=none", "interval=100ms")
	n.awaitServices("dies:8004 web-exec:8003 web-own:8002 web-tcp:8001")
	before, _ := n.history("web")
	dies, err := b.docker.ContainerInspect(t.Context(), "dies", client.ContainerInspectOptions{})
	require.NoError(t, err)

	b.close()
	n.await("boxd is not running", n.status)
	require.NoError(t, syscall.Kill(dies.Container.State.Pid, syscall.SIGKILL))
	n.awaitServices("web-exec:8003 web-own:8002 web-tcp:8001")

	b.open()
	b.create("later", 8005, nil)
	n.awaitServices("later:8005 web-exec:8003 web-own:8002 web-tcp:8001")
	n.await(`"check":"exec","passing":true\}.*"check":"container","passing":true\}`, n.status)
	if after, _ := n.history("web"); after != before {
		t.Errorf("the restart deregistered services:\n%s\n%s", before, after)
	}
}

func TestRegistrationsSurviveAFreeze(t *testing.T) {
	n := newNode(t)
	b := newBoxd(n)
	strict := []string{"interval=100ms", "timeout=1s", "failures=1"}
	b.create("web-http", 8001, nil, append(strict, "check=http /passwd")...)
	b.create("web-exec", 8002, nil, append(strict, "check=exec test ! -e /tmp/ill")...)
	b.create("web-tcp", 8003, nil, strict...)
	n.awaitServices("web-exec:8002 web-http:8001 web-tcp:8003")

	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	b.engine.Freeze(ctx, b.engine.List(), func(report freezer.Report) {
		require.Empty(t, report.Error)
		if report.Stage == freezer.Thawed {
			require.Contains(t, n.status(), "a backup has paused the application")
			require.NotContains(t, n.status(), `"passing":false`)
		}
	})
	n.awaitServices("web-exec:8002 web-http:8001 web-tcp:8003")

	b.exec("web-exec", "touch /tmp/ill")
	n.awaitServices("web-http:8001 web-tcp:8003")
}

func TestUnusedBoxdIsNotStarted(t *testing.T) {
	n := newNode(t)
	n.stop()
	n.systemctl("echo running")
	require.NoError(t, os.MkdirAll(n.root.Path("/run/systemd/system"), 0o755))
	b := newBoxd(n)
	n.start()
	require.NoError(t, Register(n.root, Registration{Name: "unit", Port: "1", Check: "none"}))
	n.awaitServices("unit:1")
	if b.accepted.Load() != 0 {
		t.Fatal("noded connected to the socket of a boxd that is not running")
	}
	b.create("web", 8001, nil)
	n.write(nodeengine.Marker, "")
	n.awaitServices("unit:1 web:8001")

	// boxd waits for open requests when it stops.
	require.NoError(t, os.Remove(n.root.Path(nodeengine.Marker)))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, b.server.Shutdown(ctx))
	n.awaitServices("unit:1 web:8001")
}

func TestContainersResolve(t *testing.T) {
	n := newNode(t)
	leaked := n.upstream()
	n.write("/copy", n.read(resolv.Conf))
	require.NoError(t, syscall.Mount(n.root.Path("/copy"), "/etc/resolv.conf", "", syscall.MS_BIND, "")) // in TestMain's namespace
	t.Cleanup(func() { require.NoError(t, syscall.Unmount("/etc/resolv.conf", syscall.MNT_DETACH)) })
	b := newBoxd(n)
	_, err := b.docker.NetworkCreate(t.Context(), "lan", client.NetworkCreateOptions{})
	require.NoError(t, err)
	b.create("web", 8001, nil)
	networks := []container.NetworkMode{"bridge", "lan", "host", "container:web"}
	for i, mode := range networks {
		b.create(fmt.Sprint("client", i), 0, func(c *container.Config, h *container.HostConfig) {
			c.Cmd, h.NetworkMode = []string{"sleep", "600"}, mode
		})
	}
	n.awaitDig("^"+nodeAddress+"$", "web.service.corebox")
	fetch := func(host, state string) {
		for i, mode := range networks {
			if got := b.exec(fmt.Sprint("client", i), "busybox wget -qO- http://"+host+":8001/passwd"); !strings.Contains(got, "root:x:0") {
				t.Errorf("%s on %s, while noded is %s: %s", host, mode, state, got)
			}
		}
	}
	_, err = b.docker.NetworkCreate(t.Context(), "sealed", client.NetworkCreateOptions{Internal: true})
	require.NoError(t, err)
	b.create("sealed", 0, func(_ *container.Config, h *container.HostConfig) { h.NetworkMode = "sealed" })
	b.create("own-dns", 0, func(_ *container.Config, h *container.HostConfig) {
		h.NetworkMode, h.DNS = "lan", []netip.Addr{netip.MustParseAddr("10.77.0.53")}
	})
	for _, name := range []string{"sealed", "own-dns", "web"} { // nslookup, like musl, asks every listed server
		if got := b.exec(name, "busybox nslookup -type=a web.service.corebox"); !strings.Contains(got, "Address: "+nodeAddress) || leaked.Load() != 0 {
			t.Errorf("in %s, with %d queries leaked: %s", name, leaked.Load(), got)
		}
	}
	fetch("web.service.corebox", "up")
	fetch("www.example", "up")
	n.stop()
	fetch("www.example", "down")
}
