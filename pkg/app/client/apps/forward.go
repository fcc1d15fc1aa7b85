package apps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/app/portforward"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Forward is one use of `appctl forward`.
type Forward struct {
	Ports []Port
	// Connect opens a session on the node that runs the service now.
	Connect func() (io.ReadWriteCloser, error)
	Ready   func()
	Warnf   func(format string, args ...any)

	tasks sync.WaitGroup
	mu    sync.Mutex // is held while a session is opened
	link  *portforward.Link
}

// A Port has the listener for a port of the service.
type Port struct {
	Listener *net.TCPListener
	Remote   uint16
}

// Run forwards connections until ctx ends. When a session has ended, as with its container, the next connection opens another.
func (f *Forward) Run(ctx context.Context) error {
	defer f.tasks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := f.open(ctx); err != nil {
		return err
	}
	f.Ready()
	failures := make(chan error, len(f.Ports))
	for _, p := range f.Ports {
		context.AfterFunc(ctx, func() { _ = p.Listener.Close() }) // Accept then fails
		f.tasks.Go(func() { failures <- f.serve(ctx, p) })
	}
	err := <-failures
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (f *Forward) serve(ctx context.Context, p Port) error {
	for {
		conn, err := p.Listener.AcceptTCP()
		if err != nil {
			return fmt.Errorf("cannot accept a connection: %w", err)
		}
		if err := f.forward(ctx, conn, p.Remote); err != nil {
			f.Warnf("cannot forward a connection: %v", err)
			_ = conn.SetLinger(0) // so that its program sees a failure
			_ = conn.Close()      // nothing was written
		}
	}
}

func (f *Forward) forward(ctx context.Context, conn *net.TCPConn, port uint16) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.link.Forward(conn, port); !errors.Is(err, portforward.ErrEnded) {
		return err
	}
	if err := f.open(ctx); err != nil {
		return err
	}
	return f.link.Forward(conn, port)
}

func (f *Forward) open(ctx context.Context) error {
	conn, err := f.Connect()
	if err != nil {
		return err
	}
	request := console.Request{Ports: lists.Map(f.Ports, func(p Port) uint16 { return p.Remote })}
	input, toNode := io.Pipe()
	fromNode, output := io.Pipe()
	link := &portforward.Link{Out: toNode, Refused: func(reason string) { f.Warnf("%s", reason) }}
	f.link = link
	f.tasks.Go(func() {
		_, err := console.RunOn(ctx, conn, request, input, output, io.Discard)
		output.CloseWithError(err)
		input.CloseWithError(err)
	})
	f.tasks.Go(func() {
		err := link.Run(fromNode)
		fromNode.CloseWithError(err)
		if ctx.Err() == nil {
			f.Warnf("%v; open connections have ended, and new ones are still forwarded", err)
		}
	})
	return nil
}
