package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

const (
	// patience is how long a client has to send its Request, and to take the Result.
	patience = 10 * time.Second
	// keepalive is how soon the node notices a client that has left while its input was not being read.
	keepalive = 5 * time.Second
)

// A Process is a command that was started.
type Process interface {
	io.Writer // its input
	CloseWrite() error
	Resize(Size)
	// Wait copies the output and returns the exit status. If ctx ends first, it ends the process.
	// Writes fail once it has returned.
	Wait(ctx context.Context, stdout, stderr io.Writer) (status int, err error)
}

// Serve is the node's side of a session. It closes conn.
func Serve(ctx context.Context, conn net.Conn, start func(context.Context, Request) (Process, error)) Result {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer func() { _ = conn.Close() }() // the client has the result, or has left
	w := &wire{conn: conn}
	r, err := readRequest(conn, w)
	if err != nil {
		return Result{Error: "cannot read the command: " + err.Error()}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now().Add(patience)) }) // it may be closed

	var outcome Result
	p, err := start(ctx, r)
	if err == nil {
		tasks.Go(func() { cancel(forward(w, p)) })
		tasks.Go(func() { cancel(keepAlive(ctx, w)) })
		outcome.Status, err = p.Wait(ctx, stream{w, stdout}, stream{w, stderr})
	}
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if errors.Is(err, context.Canceled) {
		err = errors.New("noded is stopping")
	}
	if err != nil {
		outcome = Result{Error: err.Error()}
	}
	_ = sendJSON(w, result, outcome) // the client may have left
	cancel(nil)
	// The client closes first. A close with unread input is a reset, which could discard the result.
	tasks.Wait()
	_, _ = io.Copy(io.Discard, conn)
	return outcome
}

func readRequest(conn net.Conn, w *wire) (r Request, err error) {
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return r, err
	}
	k, data, err := w.receive()
	if err != nil {
		return r, err
	}
	if k != request {
		return r, fmt.Errorf("the first frame has the kind %q", k)
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return r, err
	}
	return r, conn.SetDeadline(time.Time{})
}

var errLeft = errors.New("the client has disconnected")

// forward passes on what the client sends, until it leaves.
func forward(w *wire, p Process) error {
	for {
		k, data, err := w.receive()
		var size Size
		switch {
		case err != nil:
			return errLeft
		case k == stdin && len(data) == 0:
			_ = p.CloseWrite() // a command need not read its input
		case k == stdin:
			_, _ = p.Write(data) // likewise
		case k == resize && json.Unmarshal(data, &size) == nil:
			p.Resize(size)
		default:
			return fmt.Errorf("the client has sent an invalid frame of the kind %q", k)
		}
	}
}

func keepAlive(ctx context.Context, w *wire) error {
	for clock.Sleep(ctx, keepalive) {
		if w.send(stdout, nil) != nil {
			return errLeft
		}
	}
	return nil
}
