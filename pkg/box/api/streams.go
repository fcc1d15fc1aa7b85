package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/term"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/shim"
)

// Types of content on a connection that was taken over: bytes of a terminal as they are, or
// frames that say which output they are of.
const (
	rawStream         = "application/vnd.docker.raw-stream"
	multiplexedStream = "application/vnd.docker.multiplexed-stream"
)

// hijack takes the connection over for streams in both directions.
func hijack(w http.ResponseWriter, r *http.Request, tty bool) (io.ReadWriteCloser, error) {
	if err := discardBody(r); err != nil {
		return nil, err
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, fmt.Errorf("cannot hijack the connection: %w", err)
	}
	conn.SetDeadline(time.Time{})
	kind := multiplexedStream
	if tty || older(r, 42) {
		kind = rawStream
	}
	status := "HTTP/1.1 200 OK\r\nContent-Type: " + rawStream + "\r\n\r\n"
	if r.Header.Get("Upgrade") != "" {
		status = "HTTP/1.1 101 UPGRADED\r\nContent-Type: " + kind + "\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n"
	}
	if _, err := io.WriteString(conn, status); err != nil {
		conn.Close()
		return nil, fmt.Errorf("%w: %w", http.ErrHijacked, err)
	}
	return connection{conn, buffered, headerRead(conn)}, nil
}

// A connection is one that was taken over. Some of what came on it is in the buffer.
type connection struct {
	net.Conn
	buffered io.Reader
	ready    func() // returns when output may follow the header
}

func (c connection) Write(b []byte) (int, error) {
	c.ready()
	return c.Conn.Write(b)
}

func (c connection) Read(b []byte) (int, error) { return c.buffered.Read(b) }

// Close lets a client that still types read to the end: with its bytes unread, the kernel would reset
// the connection.
func (c connection) Close() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		const linger = 2 * time.Second
		c.SetReadDeadline(time.Now().Add(linger))
		io.Copy(io.Discard, c.Conn)
	}
	return c.Conn.Close()
}

// gone waits until the client has closed the connection, and not just its own side of it: it may
// still listen. It is false when nobody can tell, as over TCP.
func (c connection) gone() (left bool) {
	local, ok := c.Conn.(*net.UnixConn)
	if !ok {
		return false
	}
	raw, err := local.SyscallConn()
	if err != nil {
		return false
	}
	raw.Read(func(fd uintptr) bool { // sleeps in the runtime's poller
		about := []unix.PollFd{{Fd: int32(fd)}}
		_, err := unix.Poll(about, 0)
		left = err == nil && about[0].Revents&unix.POLLHUP != 0
		return left
	})
	return left
}

// A view is which streams a client wants to see.
type view struct {
	stdin, stdout, stderr, tty bool
	leave                      []byte // keys that end it
}

// leaveBy returns the keys that leave a terminal without ending its process.
func leaveBy(keys string) ([]byte, error) {
	leave, err := term.ToBytes(cmp.Or(keys, "ctrl-p,ctrl-q"))
	if err != nil {
		return nil, invalid("invalid detach keys (%s): %v", keys, err)
	}
	return leave, nil
}

// join passes bytes between a client and a process until the process ends or the client goes;
// left says that it did so by the keys for that.
func join(client io.ReadWriteCloser, process *engine.Streams, v view) (left bool) {
	var leaves atomic.Bool
	go func() {
		typed := io.Discard
		if v.stdin {
			typed = process
		}
		_, err := io.Copy(typed, term.NewEscapeProxy(client, v.leave))
		if leaves.Store(errors.As(err, new(term.EscapeError))); leaves.Load() {
			process.Close()
			return
		}
		if v.stdin && err == nil {
			process.CloseWrite()
		}
		if c, ok := client.(connection); ok && c.gone() {
			process.Close()
		}
	}()
	buffer := make([]byte, 64<<10)
	var frame []byte
	for {
		kind, content, err := process.Next(buffer)
		if err != nil {
			return leaves.Load()
		}
		if kind == shim.Stdout && !v.stdout || kind == shim.Stderr && !v.stderr {
			continue
		}
		if !v.tty {
			frame = append(shim.AppendFrame(frame[:0], kind, len(content)), content...) // so that the client wakes once
			content = frame
		}
		if _, err := client.Write(content); err != nil {
			return false
		}
	}
}

func (a *API) attach(w http.ResponseWriter, r *http.Request) error {
	return a.attachTo(r, func(v *view) (io.ReadWriteCloser, error) { return hijack(w, r, v.tty) })
}

// attachWebsocket is attach for browsers: both outputs come as one, without frames.
func (a *API) attachWebsocket(w http.ResponseWriter, r *http.Request) error {
	return a.attachTo(r, func(v *view) (io.ReadWriteCloser, error) {
		v.tty = true
		conn, err := websocket.Accept(w, r, nil)
		if err != nil {
			return nil, err
		}
		return websocket.NetConn(r.Context(), conn, websocket.MessageBinary), nil
	})
}

// exitNoted is how long the end of a stream waits for the engine to note the container's exit.
const exitNoted = 2 * time.Second

func (a *API) attachTo(r *http.Request, connect func(*view) (io.ReadWriteCloser, error)) error {
	return a.named(r, func(c *engine.Container) error {
		record := c.Record()
		v := view{stdin: flag(r, "stdin") && record.Config.OpenStdin, stdout: flag(r, "stdout"), stderr: flag(r, "stderr"), tty: record.Config.Tty}
		if v.tty {
			var err error
			if v.leave, err = leaveBy(r.FormValue("detachKeys")); err != nil {
				return err
			}
		}
		attach := func(ctx context.Context) (*engine.Streams, error) { return a.Engine.Attach(ctx, c) }
		if flag(r, "stream") {
			attach = a.Engine.Expect(c) // BEFORE the answer, after which the client starts the container
		}
		past := engine.LogQuery{Tail: -1, Until: time.Now()} // the rest comes by the stream
		client, err := connect(&v)
		if err != nil {
			over, cancel := context.WithCancel(r.Context())
			cancel()
			if process, err := attach(over); err == nil {
				process.Close()
			}
			return err
		}
		defer client.Close()
		if flag(r, "logs") {
			a.Engine.Logs(r.Context(), c, past, logWriter(client, v, false))
		}
		if !flag(r, "stream") {
			return nil
		}
		process, err := attach(r.Context())
		if err != nil {
			a.Log.WithError(err).Debug("nothing to attach to")
			return nil // the start has told the client why
		}
		defer process.Close()
		a.tell(c, events.ActionAttach, nil, nil)
		if join(client, process, v) {
			a.tell(c, events.ActionDetach, nil, nil)
			return nil
		}
		// Clients take the end of the stream for the exit, and go on to remove the container's networks.
		ctx, cancel := context.WithTimeout(r.Context(), exitNoted)
		defer cancel()
		_, _ = a.Engine.WaitSince(ctx, c, container.WaitConditionNextExit, record.FinishedAt) // it may be the client that has gone
		return nil
	})
}

func size(r *http.Request) (columns, rows uint16, err error) {
	for _, side := range []struct {
		name, field string
		to          *uint16
	}{{"height", "h", &rows}, {"width", "w", &columns}} {
		n, err := strconv.ParseUint(r.FormValue(side.field), 10, 32)
		if err != nil {
			if n == 0 && strings.HasPrefix(r.FormValue(side.field), "-") {
				err = strconv.ErrRange
			}
			return 0, 0, invalid("invalid resize %s %q: %v", side.name, r.FormValue(side.field), cmp.Or(errors.Unwrap(err), err))
		}
		*side.to = uint16(min(n, math.MaxUint16))
	}
	return columns, rows, nil
}

func (a *API) resizeContainer(w http.ResponseWriter, r *http.Request) error {
	columns, rows, err := size(r)
	if err != nil {
		return err
	}
	return a.named(r, func(c *engine.Container) error {
		size := map[string]string{"height": strconv.Itoa(int(rows)), "width": strconv.Itoa(int(columns))}
		return a.tell(c, events.ActionResize, size, a.Engine.Resize(c, columns, rows))
	})
}

func (a *API) createExec(w http.ResponseWriter, r *http.Request) error {
	var ask container.ExecCreateRequest
	if err := read(r, &ask); err != nil {
		return err
	}
	if _, err := leaveBy(ask.DetachKeys); err != nil {
		return err
	}
	return a.named(r, func(c *engine.Container) error {
		x, err := a.Engine.Exec(c, ask)
		if err != nil {
			return err
		}
		return reply(w, http.StatusCreated, container.ExecCreateResponse{ID: x.ID})
	})
}

func (a *API) startExec(w http.ResponseWriter, r *http.Request) error {
	var ask container.ExecStartRequest
	if err := read(r, &ask); err != nil {
		return err
	}
	x, err := a.Engine.FindExec(r.PathValue("id"))
	if err != nil {
		return err
	}
	if ask.ConsoleSize != nil {
		x.Ask.ConsoleSize = ask.ConsoleSize
	}
	process, failed := a.Engine.ExecStart(r.Context(), x, ask.Detach)
	pid, code := x.State()
	started := pid != 0 || code != nil // as in dockerd, a second start gets its error in the stream
	if failed != nil && !started || ask.Detach {
		return failed
	}
	client, err := hijack(w, r, ask.Tty)
	if err != nil {
		if process != nil {
			process.Close()
		}
		return err
	}
	defer client.Close()
	if failed != nil { // the client asks for the exit code and shows what came
		_ = logWriter(client, view{stdout: true, tty: ask.Tty}, false)(engine.Line{Log: failed.Error() + "\r\n"}) // it may have left
		return nil
	}
	defer process.Close()
	v := view{stdin: x.Ask.AttachStdin, stdout: x.Ask.AttachStdout, stderr: x.Ask.AttachStderr, tty: ask.Tty}
	if v.tty {
		v.leave, _ = leaveBy(x.Ask.DetachKeys) // createExec has looked at them
	}
	if join(client, process, v) {
		return a.tell(x.Container, events.ActionExecDetach, map[string]string{"execID": x.ID}, nil)
	}
	<-x.Done() // the client asks for the exit code next
	return nil
}

func (a *API) resizeExec(w http.ResponseWriter, r *http.Request) error {
	x, err := a.Engine.FindExec(r.PathValue("id"))
	if err != nil {
		return err
	}
	columns, rows, err := size(r)
	if err != nil {
		return err
	}
	return a.Engine.ExecResize(x, columns, rows)
}

func (a *API) inspectExec(w http.ResponseWriter, r *http.Request) error {
	x, err := a.Engine.FindExec(r.PathValue("id"))
	if err != nil {
		return err
	}
	pid, code := x.State()
	return reply(w, http.StatusOK, container.ExecInspectResponse{
		ID: x.ID, Running: pid != 0, ExitCode: code, Pid: pid, ContainerID: x.Container.Record().ID, CanRemove: code != nil,
		OpenStdin: x.Ask.AttachStdin, OpenStdout: x.Ask.AttachStdout, OpenStderr: x.Ask.AttachStderr, DetachKeys: []byte(x.Ask.DetachKeys),
		ProcessConfig: &container.ExecProcessConfig{Tty: x.Ask.Tty, Entrypoint: x.Ask.Cmd[0], Arguments: x.Ask.Cmd[1:], Privileged: &x.Ask.Privileged, User: x.Ask.User},
	})
}
