package contexts

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// ForwardEngine offers a node's Docker API on a Unix socket in a private directory, until stop is called.
func ForwardEngine(ctx context.Context, access local.Access, node registry.Node) (socket string, stop func(), err error) {
	dial := func(ctx context.Context) (net.Conn, error) {
		return access.Transport(nil, 10*time.Second).DialContext(ctx, "tcp", netip.AddrPortFrom(node.Address, layout.EnginePort).String())
	}
	probe, err := dial(ctx)
	if err == nil {
		err = tls.Client(probe, nodeTLS(access, node.ID)).HandshakeContext(ctx)
		_ = probe.Close() // no request was written
	}
	if err != nil {
		return "", nil, fmt.Errorf("cannot reach the engine of %s: %w", node.Name, err)
	}
	dir, err := os.MkdirTemp("", "nodectl")
	if err != nil {
		return "", nil, err
	}
	socket = filepath.Join(dir, "docker.sock")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		_ = os.Remove(dir)
		return "", nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				defer func() { _ = client.Close() }() // which tells it of a failure
				if server, err := dial(ctx); err == nil {
					splice(ctx, client, tls.Client(server, nodeTLS(access, node.ID)))
				}
			})
		}
	})
	return socket, func() {
		cancel()
		_ = listener.Close()
		serving.Wait()
		_ = os.RemoveAll(dir) // it has only the socket
	}, nil
}

// splice copies both ways until the server is done or ctx ends. The two ends see any error.
func splice(ctx context.Context, client net.Conn, server *tls.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() {
		_ = server.Close()
		_ = client.Close()
	})
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.CloseWrite()
	}()
	_, _ = io.Copy(client, server)
}
