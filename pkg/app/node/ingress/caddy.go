package ingress

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
	"time"

	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

var errNoStallLimits = errors.New("this release of Caddy has no limits for clients that stall")

func notRunning() error {
	return finding.Finding{Cause: "the proxy does not run", Remedy: finding.See(finding.Appctl("status", project.ProxyGroup))}
}

func proxyLogs() finding.Command { return finding.Appctl("logs", project.ProxyGroup) }

// A caddy is the proxy's container, as it was last found.
type caddy struct {
	runDir     string    // on the node
	started    time.Time // when it made its socket
	loaded     []byte
	mustReload bool // even with the same config
	saved      []byte
	isEarly    bool // it has refused stallLimits
}

func (c *caddy) socketTime() time.Time { return modified(c.runDir + "/" + project.ProxySocket) }

func (c *caddy) hasRestarted() bool { return !c.socketTime().Equal(c.started) }

// configure loads a config, unless this run of Caddy has it.
func (c *caddy) configure(ctx context.Context, root local.Root, config func(limits object) []byte, members []member) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	hosts, err := c.find(ctx, root)
	if c.hasRestarted() {
		c.started, c.loaded, c.saved = c.socketTime(), nil, nil
		c.isEarly = false
	}
	if err == nil {
		err = addHosts(hosts, members)
	}
	if bytes.Equal(config(c.limits()), c.loaded) && !c.mustReload { // so it serves, even if boxd is away
		return nil
	}
	if err != nil {
		return err
	}
	return c.loadWithLimits(ctx, config)
}

func (c *caddy) limits() object {
	if c.isEarly {
		return nil
	}
	return stallLimits()
}

// loadWithLimits finds out by trying which limits Caddy knows, because its API does not tell its version.
func (c *caddy) loadWithLimits(ctx context.Context, config func(limits object) []byte) error {
	text := config(c.limits())
	err := c.load(ctx, text)
	if errors.Is(err, errNoStallLimits) {
		c.isEarly = true
		text = config(c.limits())
		err = c.load(ctx, text)
	}
	if err != nil {
		return err
	}
	c.loaded, c.mustReload = text, false
	return nil
}

// find returns the container's /etc/hosts on the node.
func (c *caddy) find(ctx context.Context, root local.Root) (hosts string, err error) {
	boxd, err := boxconn.Client(root)
	if err != nil {
		return "", err
	}
	defer func() { _ = boxd.Close() }() // idle connections
	found, err := boxd.ContainerInspect(ctx, project.ProxyGroup+"-"+project.ProxyService+"-1", client.ContainerInspectOptions{})
	if err != nil || !found.Container.State.Running || found.Container.Config.Labels[project.GroupLabel] != project.ProxyGroup {
		return "", notRunning()
	}
	for _, m := range found.Container.Mounts {
		if m.Destination == project.ProxyRunDir {
			c.runDir = m.Source
		}
	}
	return found.Container.HostsPath, nil
}

// dial goes through a descriptor, because the path is too long for a socket's address, and the container could make it a link.
func (c *caddy) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	socket, err := os.OpenFile(c.runDir+"/"+project.ProxySocket, unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = socket.Close() }() // it is only a path
	return new(net.Dialer).DialContext(ctx, "unix", fmt.Sprint("/proc/self/fd/", socket.Fd()))
}

// load does not pass Caddy's reason on, which could quote a key.
func (c *caddy) load(ctx context.Context, config []byte) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://127.0.0.1/load", bytes.NewReader(config))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	if c.mustReload {
		request.Header.Set("Cache-Control", "must-revalidate")
	}
	response, err := (&http.Transport{DialContext: c.dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return notRunning()
	}
	defer func() { _ = response.Body.Close() }()                  // it was only read
	reason, _ := io.ReadAll(io.LimitReader(response.Body, 4<<10)) // as much as there is
	switch {
	case response.StatusCode == http.StatusOK:
		return nil
	case bytes.Contains(reason, []byte("unknown field")) && bytes.Contains(reason, []byte("_idle_timeout")):
		return errNoStallLimits
	case bytes.Contains(reason, []byte(syscall.EADDRINUSE.Error())):
		remedy := finding.Suggest("stop it, or move the proxy with %s", finding.Appctl("https", "", "--node", "NODE"))
		return finding.Finding{Cause: "another program has the port 80 or 443", Remedy: remedy}
	}
	return finding.Finding{Cause: "the proxy refuses its config, which needs Caddy 2.11 or later", Remedy: finding.See(proxyLogs())}
}
