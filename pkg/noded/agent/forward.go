package agent

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// runForward gives a watcher the store's loopback addresses.
func runForward(ctx context.Context, env *Env) error {
	if node, _ := env.Node(); node.Replica {
		<-ctx.Done()
		return nil
	}
	listeners, ctx := errgroup.WithContext(ctx)
	for _, address := range []string{local.Loopback, fmt.Sprintf("[::1]:%d", layout.ClientPort)} {
		listeners.Go(func() error {
			listener, err := net.Listen("tcp", address)
			unavailable := errors.Is(err, unix.EADDRNOTAVAIL) || errors.Is(err, unix.EAFNOSUPPORT)
			if unavailable && address != local.Loopback {
				return nil // IPv6 is disabled
			}
			if err != nil {
				return err
			}
			return accept(ctx, listener, func(ctx context.Context, client net.Conn) { forward(ctx, env, client) })
		})
	}
	return listeners.Wait()
}

// forward connects a client to the replica that noded itself uses. A client with TLS is passed
// through; one without gets TLS with the application role, as it would have on a replica.
func forward(ctx context.Context, env *Env, client net.Conn) {
	in := bufio.NewReaderSize(client, 16)
	first, err := in.Peek(4)
	if err != nil {
		return
	}
	server, err := env.link.Dial(ctx)
	if err != nil {
		return // the session reports an unreachable store
	}
	const handshake = 22 // RFC 8446, section 5.1
	if first[0] != handshake {
		config := env.Root.Access(local.ApplicationFile).TLS()
		config.NextProtos = []string{"http/1.1"}
		if string(first) == "PRI " {
			config.NextProtos = []string{"h2"}
		}
		server = tls.Client(server, config)
	}
	splice(ctx, client, in, server)
}
