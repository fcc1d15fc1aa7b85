package console

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/moby/term"
)

// Run connects a command to the standard streams of this process, and returns its exit status. It
// closes conn, which hangs up if ctx ends first. Its read of the standard input outlives it.
func Run(ctx context.Context, conn io.ReadWriteCloser, r Request) (status int, err error) {
	var input io.Reader = os.Stdin
	var output io.Writer = os.Stdout
	if r.Terminal {
		input, output, _ = term.StdStreams() // on Windows, it turns escape sequences on
		before, err := term.SetRawTerminal(os.Stdin.Fd())
		if err != nil {
			_ = conn.Close() // nothing was sent
			return 0, fmt.Errorf("cannot set up the terminal: %w", err)
		}
		defer func() { _ = term.RestoreTerminal(os.Stdin.Fd(), before) }() // it may be gone
		r.Size = terminalSize()
	}
	return RunOn(ctx, conn, r, input, output, os.Stderr)
}

// RunOn is Run with other streams.
func RunOn(ctx context.Context, conn io.ReadWriteCloser, r Request, input io.Reader, output, errorOutput io.Writer) (status int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // wait then fails
	c, err := start(conn, r)
	if err != nil {
		return 0, err
	}
	go func() {
		if err := c.send(input); err != nil {
			cancel(err)
		}
	}()
	if r.Terminal {
		go followSize(ctx, c, r.Size)
	}
	status, err = c.wait(output, errorOutput)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return status, err
}

func terminalSize() Size {
	size, err := term.GetWinsize(os.Stdout.Fd())
	if err != nil || size.Height == 0 || size.Width == 0 { // as on a serial console
		return Size{Rows: 24, Columns: 80}
	}
	return Size{Rows: size.Height, Columns: size.Width}
}

// followSize polls, because Windows has no SIGWINCH.
func followSize(ctx context.Context, c *client, size Size) {
	for tick := time.Tick(250 * time.Millisecond); ctx.Err() == nil; <-tick {
		if now := terminalSize(); now != size {
			size = now
			c.resize(size)
		}
	}
}
