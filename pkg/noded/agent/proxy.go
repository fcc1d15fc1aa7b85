package agent

import (
	"context"
	"io"
	"net"
	"sync"
)

// accept calls handle for each connection until ctx ends, and closes the connection afterwards.
func accept(ctx context.Context, listener net.Listener, handle func(context.Context, net.Conn)) error {
	var handlers sync.WaitGroup
	defer handlers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = listener.Close() }) // Accept returns the result
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		handlers.Go(func() {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			context.AfterFunc(ctx, func() { _ = conn.Close() }) // the client sees the result
			handle(ctx, conn)
		})
	}
}

// splice copies both ways, and passes half-closes on, until the server is done or ctx ends.
// It closes the server's connection.
func splice(ctx context.Context, client net.Conn, fromClient io.Reader, server net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = server.Close() }) // the server sees the result
	go func() {
		_, err := io.Copy(server, fromClient)
		half, ok := server.(interface{ CloseWrite() error })
		if err != nil || !ok {
			cancel()
			return
		}
		if err := half.CloseWrite(); err != nil {
			cancel()
		}
	}()
	_, _ = io.Copy(client, server) // either way the connection is over
}
