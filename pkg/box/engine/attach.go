package engine

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/containerd/errdefs"

	"github.com/corebox-os/corebox/pkg/base/netx"
	"github.com/corebox-os/corebox/pkg/box/shim"
)

// attached is a connection to a shim, or why there is none.
type attached struct {
	conn *Streams
	err  error
}

// Streams are the standard streams of a process, through its shim.
type Streams struct{ conn *net.UnixConn }

func dial(dir string) (*Streams, error) {
	conn, err := netx.DialUnix(filepath.Join(dir, shim.AttachSocket))
	if err != nil {
		return nil, fmt.Errorf("cannot attach to the process: %w", err)
	}
	return &Streams{conn}, nil
}

// Next returns what the process printed next, and where: shim.Stdout or shim.Stderr. It
// fails with io.EOF when the process has ended.
func (s *Streams) Next(buffer []byte) (kind byte, content []byte, err error) {
	kind, content, err = shim.ReadFrame(s.conn, buffer)
	if err != nil && !errors.Is(err, net.ErrClosed) {
		err = io.EOF
	}
	return kind, content, err
}

// Write types for the process.
func (s *Streams) Write(b []byte) (int, error) {
	const most = 32 << 10
	for at := 0; at < len(b); at += most {
		packed := b[at:min(at+most, len(b))]
		frame := net.Buffers{shim.AppendFrame(nil, shim.Stdin, len(packed)), packed} // one system call, and no copy
		if _, err := frame.WriteTo(s.conn); err != nil {
			return at, err
		}
	}
	return len(b), nil
}

// CloseWrite ends the process's input.
func (s *Streams) CloseWrite() error {
	_, err := s.conn.Write(shim.AppendFrame(nil, shim.EOF, 0))
	return err
}

// Resize gives the process's terminal another size, soon.
func (s *Streams) Resize(columns, rows uint16) error {
	frame := shim.AppendFrame(nil, shim.Resize, 4)
	frame = binary.BigEndian.AppendUint16(frame, columns)
	_, err := s.conn.Write(binary.BigEndian.AppendUint16(frame, rows))
	return err
}

// Close detaches.
func (s *Streams) Close() error { return s.conn.Close() }

// Attach returns the streams of a container's process. For one that does not run yet it
// waits for the start, and misses nothing.
func (e *Engine) Attach(ctx context.Context, c *Container) (*Streams, error) {
	return e.Expect(c)(ctx)
}

// Expect is Attach in two steps: when it returns, nothing will be missed; the function that
// it returns waits for the streams. Who starts the container himself calls it before.
func (e *Engine) Expect(c *Container) func(context.Context) (*Streams, error) {
	waiting := make(chan attached, 1)
	c.mu.Lock()
	if c.record.Running() {
		conn, err := dial(e.run(c.record.ID))
		waiting <- attached{conn, err}
	} else if c.removed {
		waiting <- attached{err: errdefs.ErrNotFound.WithMessage("No such container: " + c.record.ID)}
	} else {
		c.waiting = append(c.waiting, waiting)
	}
	c.mu.Unlock()
	return func(ctx context.Context) (*Streams, error) {
		select {
		case a := <-waiting:
			return a.conn, a.err
		case <-ctx.Done():
			c.giveUp(waiting)
			return nil, ctx.Err()
		case <-e.ctx.Done():
			return nil, errdefs.ErrUnavailable.WithMessage("the daemon is shutting down")
		}
	}
}

// giveUp forgets somebody who waited: streams that nobody reads would hold the process up.
func (c *Container) giveUp(waiting chan attached) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = slices.DeleteFunc(c.waiting, func(w chan<- attached) bool { return w == waiting })
	select {
	case a := <-waiting:
		if a.err == nil {
			a.conn.Close()
		}
	default:
	}
}

// connect attaches those who wait, before the process begins.
func (c *Container) connect(dir string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, waiting := range c.waiting {
		conn, err := dial(dir)
		waiting <- attached{conn, err}
	}
	c.waiting = nil
}

// refuse tells those who wait that there will be no process.
func (c *Container) refuse(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, waiting := range c.waiting {
		waiting <- attached{err: err}
	}
	c.waiting = nil
}

// Resize gives the terminal of a running container another size.
func (e *Engine) Resize(c *Container, columns, rows uint16) error {
	r := c.Record()
	if !r.Running() {
		return notRunning(&r)
	}
	return resize(e.run(r.ID), columns, rows)
}

// ReopenLog has a container's shim go on in a new file, after somebody has put aside the log
// that More.Log names.
func (e *Engine) ReopenLog(c *Container) error {
	r := c.Record()
	if !r.Running() {
		return notRunning(&r)
	}
	s, err := dial(e.run(r.ID))
	if err != nil {
		return err
	}
	defer s.Close()
	if _, err := s.conn.Write(shim.AppendFrame(nil, shim.Reopen, 0)); err != nil {
		return fmt.Errorf("cannot tell the shim that the log was rotated: %w", err)
	}
	if err := s.drain(); err != nil {
		return err
	}
	if _, err := os.Stat(r.More.Log); err != nil {
		return fmt.Errorf("the shim did not reopen the log: %w", err)
	}
	return nil
}

// drain reads what the process prints until the shim hangs up.
func (s *Streams) drain() error {
	buffer := make([]byte, 64<<10)
	for {
		if _, _, err := s.Next(buffer); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func resize(dir string, columns, rows uint16) error {
	s, err := dial(dir)
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.Resize(columns, rows); err != nil {
		return err
	}
	if err := s.conn.CloseWrite(); err != nil {
		return err
	}
	return s.drain() // the shim hangs up when it has done it
}
