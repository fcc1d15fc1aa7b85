// Package buildkit runs moby/buildkit inside boxd: its controller, solver and Dockerfile
// frontend, with a worker that takes base images from the engine's store, runs steps with
// corebox's runc on the default bridge, and exports to the store. Package api serves it.
//
// BuildKit starts with the first request that needs it. See docs/adr/0028-buildkit.md.
package buildkit

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"

	"github.com/containerd/errdefs"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
)

// A Builder is the BuildKit of one engine. Its methods may be called from several goroutines.
type Builder struct {
	engine   *engine.Engine
	registry *registry.Client
	dir      string // cache and databases
	run      string // the link to runc
	uploads  uploads

	mu      sync.Mutex
	running *instance
	closed  bool
}

// New returns a Builder that has not started. It removes the build steps that a killed engine
// left running.
func New(e *engine.Engine, client *registry.Client) *Builder {
	config := e.Config()
	b := &Builder{engine: e, registry: client, dir: filepath.Join(config.Root, "buildkit"), run: filepath.Join(config.Run, "buildkit")}
	b.uploads.dir = b.dir
	if err := errors.Join(b.removeSteps(), e.RemoveBuildNetworks()); err != nil {
		config.Log.WithError(err).Warn("cannot clean up interrupted builds")
	}
	return b
}

// Available returns nil, or why this engine cannot use BuildKit. A nil Builder is not available.
func (b *Builder) Available() error {
	switch {
	case b == nil:
		return errdefs.ErrNotImplemented.WithMessage("corebox has no BuildKit in this engine: set DOCKER_BUILDKIT=0 to use the classic builder")
	case b.engine.Config().Users != nil: // its steps would run as the host's root
		return errdefs.ErrNotImplemented.WithMessage("BuildKit does not support --userns-remap: set DOCKER_BUILDKIT=0 to use the classic builder")
	}
	return nil
}

// start returns the running BuildKit. After a failure the next call tries again.
func (b *Builder) start() (*instance, error) {
	if err := b.Available(); err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil, errdefs.ErrUnavailable.WithMessage("the engine is shutting down")
	}
	if b.running == nil {
		started, err := b.newInstance()
		if err != nil {
			return nil, fmt.Errorf("cannot start BuildKit: %w", err)
		}
		b.running = started
	}
	return b.running, nil
}

// used says whether there can be a build cache, without starting BuildKit.
func (b *Builder) used() bool {
	if b.Available() != nil {
		return false
	}
	_, err := os.Stat(b.dir)
	return err == nil
}

// ServeGRPC upgrades a request to HTTP/2 and serves BuildKit's control API on the connection.
func (b *Builder) ServeGRPC(w http.ResponseWriter, r *http.Request) error {
	i, err := b.upgradable(r)
	if err != nil {
		return err
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return err
	}
	_, err = conn.Write([]byte("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n"))
	if err != nil || !i.connections.offer(conn) {
		_ = conn.Close() // nobody is left to tell
	}
	return nil
}

// ServeSession upgrades a request to a session, over which BuildKit asks the client for files,
// secrets, SSH agents and credentials. It returns when the session ends.
func (b *Builder) ServeSession(w http.ResponseWriter, r *http.Request) error {
	i, err := b.upgradable(r)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancel(r.Context())
	defer end()
	return i.sessions.HandleHTTPRequest(ctx, sessionWriter{w, end}, r)
}

// A sessionWriter ends a session when its client disconnects. BuildKit alone would keep it until
// a health check fails, and log an error after every build.
type sessionWriter struct {
	http.ResponseWriter
	end func()
}

func (w sessionWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(w.ResponseWriter).Hijack()
	return sessionConn{conn, w.end}, buffered, err
}

type sessionConn struct {
	net.Conn
	end func()
}

func (c sessionConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		c.end()
	}
	return n, err
}

func (b *Builder) upgradable(r *http.Request) (*instance, error) {
	if protocol := r.Header.Get("Upgrade"); protocol != "h2c" {
		return nil, errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("cannot upgrade to protocol %q: the Upgrade header must be h2c", protocol))
	}
	return b.start()
}

// Close cancels the builds and waits for them. The engine must still be open.
func (b *Builder) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	running := b.running
	b.closed, b.running = true, nil
	if running == nil {
		return nil
	}
	return running.close()
}

// connections is a net.Listener for connections that were accepted elsewhere.
type connections struct {
	next chan net.Conn
	done <-chan struct{}
	end  context.CancelFunc
}

func newConnections() *connections {
	ctx, cancel := context.WithCancel(context.Background())
	return &connections{next: make(chan net.Conn), done: ctx.Done(), end: cancel}
}

// offer says whether the connection was accepted.
func (c *connections) offer(conn net.Conn) bool {
	select {
	case c.next <- conn:
		return true
	case <-c.done:
		return false
	}
}

func (c *connections) Accept() (net.Conn, error) {
	select {
	case conn := <-c.next:
		return conn, nil
	case <-c.done:
		return nil, net.ErrClosed
	}
}

func (c *connections) Close() error {
	c.end()
	return nil
}

func (*connections) Addr() net.Addr { return &net.UnixAddr{Net: "unix", Name: "/grpc"} }
