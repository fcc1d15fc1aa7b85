package inspect

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/app/console/backend"
	"github.com/corebox-os/corebox/pkg/base/bulk"
)

const (
	// detachKeys cannot be turned off, and the engine's default would take ctrl-p from shells.
	detachKeys = "ctrl-^,ctrl-],ctrl-_,ctrl-^,ctrl-],ctrl-_"
	// createTimeout includes the wait for a turn of the group.
	createTimeout = 5 * time.Minute
	// graceSeconds is how long an abandoned command has before SIGKILL.
	graceSeconds = 5
	endTimeout   = 3 * graceSeconds * time.Second
)

// A process is a command in a container, to which the node is attached.
type process struct {
	client.HijackedResponse
	terminal bool
	resize   func(client.ContainerResizeOptions)
	status   func() (int, error) // AFTER its output has ended
	end      func(context.Context)
}

func (p *process) Write(data []byte) (int, error) { return p.Conn.Write(data) }

func (p *process) Resize(size console.Size) {
	p.resize(client.ContainerResizeOptions{Height: uint(size.Rows), Width: uint(size.Columns)})
}

// Wait ends an abandoned process BEFORE it closes the input, whose end the process would take for the real end of its input.
func (p *process) Wait(ctx context.Context, stdout, stderr io.Writer) (status int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	closed, exited := make(chan struct{}), make(chan struct{})
	context.AfterFunc(ctx, func() {
		defer close(closed)
		defer p.Close()
		select {
		case <-exited:
		default:
			p.abandon()
		}
	})
	defer func() { <-closed }()
	defer cancel()

	if p.terminal {
		_, err = bulk.Copy(stdout, p.Reader)
	} else {
		err = demultiplex(stdout, stderr, p.Reader)
	}
	if err != nil {
		return 0, fmt.Errorf("cannot copy the command's output: %w", err)
	}
	status, err = p.status()
	if err != nil {
		return 0, fmt.Errorf("cannot get the command's exit status: %w", err)
	}
	close(exited)
	return status, ctx.Err()
}

// demultiplex joins the engine's frames of standard output that have arrived together.
func demultiplex(stdout, stderr io.Writer, frames io.Reader) error {
	joined := bufio.NewWriterSize(stdout, bulk.MaxPiece)
	_, err := stdcopy.StdCopy(joined, inOrder{joined, stderr}, bulk.FlushFirst(frames, joined))
	return cmp.Or(joined.Flush(), err)
}

// inOrder writes to one stream after what is buffered for another.
type inOrder struct {
	earlier *bufio.Writer
	to      io.Writer
}

func (w inOrder) Write(data []byte) (int, error) {
	if err := w.earlier.Flush(); err != nil {
		return 0, err
	}
	return w.to.Write(data)
}

func (p *process) abandon() {
	ctx, cancel := context.WithTimeout(context.Background(), endTimeout)
	defer cancel()
	p.end(ctx)
}

// exec starts a command in the service's container.
func (s session) exec(ctx context.Context, r console.Request) (console.Process, error) {
	if r.Entrypoint != nil {
		return nil, errors.New("only a one-off container has an entrypoint")
	}
	options := client.ExecCreateOptions{Cmd: r.Command, User: r.User, Env: r.Env, WorkingDir: r.Dir, TTY: r.Terminal, AttachStdin: true, AttachStdout: true, AttachStderr: true, DetachKeys: detachKeys}
	if r.Terminal {
		options.ConsoleSize = client.ConsoleSize{Height: uint(r.Size.Rows), Width: uint(r.Size.Columns)}
	}
	created, err := s.boxd.ExecCreate(ctx, s.container, options)
	if err != nil {
		return nil, fmt.Errorf("cannot start the command: %w", err)
	}
	attached, err := s.boxd.ExecAttach(ctx, created.ID, client.ExecAttachOptions{TTY: r.Terminal, ConsoleSize: options.ConsoleSize})
	if err != nil {
		return nil, fmt.Errorf("cannot start the command: %w", err)
	}
	return &process{
		HijackedResponse: attached.HijackedResponse, terminal: r.Terminal,
		resize: func(size client.ContainerResizeOptions) {
			_, _ = s.boxd.ExecResize(ctx, created.ID, client.ExecResizeOptions(size)) // it may have exited
		},
		status: func() (int, error) {
			state, err := s.boxd.ExecInspect(ctx, created.ID, client.ExecInspectOptions{})
			if err == nil && state.Running {
				err = errors.New("boxd has detached from it")
			}
			return state.ExitCode, err
		},
		end: func(ctx context.Context) { s.hangUp(ctx, created.ID) },
	}, nil
}

// hangUp does what the loss of a terminal does, and kills a command that ignores it. The API cannot signal an exec.
func (s session) hangUp(ctx context.Context, id string) {
	const interval = 100 * time.Millisecond
	signal := func(sig syscall.Signal) (runs bool) {
		state, err := s.boxd.ExecInspect(ctx, id, client.ExecInspectOptions{})
		if err != nil || !state.Running || state.PID <= 1 {
			return false
		}
		if syscall.Kill(-state.PID, sig) != nil { // it leads no process group
			_ = syscall.Kill(state.PID, sig) // it may have exited
		}
		return true
	}
	deadline := time.Now().Add(graceSeconds * time.Second)
	for runs := signal(syscall.SIGHUP); runs && time.Now().Before(deadline); runs = signal(0) {
		time.Sleep(interval)
	}
	signal(syscall.SIGKILL)
}

// run starts a one-off container of the service.
func (s session) run(ctx context.Context, r console.Request) (console.Process, error) {
	p := &process{
		terminal: r.Terminal,
		resize: func(size client.ContainerResizeOptions) {
			_, _ = s.boxd.ContainerResize(ctx, s.container, size) // it may have exited
		},
		end: func(ctx context.Context) {
			_, _ = s.boxd.ContainerStop(ctx, s.container, client.ContainerStopOptions{Timeout: new(graceSeconds)}) // boxd removes it then,
			_, _ = s.boxd.ContainerRemove(ctx, s.container, client.ContainerRemoveOptions{RemoveVolumes: true})    // unless it never ran
		},
	}
	if err := s.startOneOff(ctx, r, p); err != nil {
		p.abandon()
		return nil, fmt.Errorf("cannot start the container: %w", err)
	}
	if r.Terminal {
		p.Resize(r.Size)
	}
	return p, nil
}

// startOneOff attaches and waits BEFORE the start, or a short command would be gone with its output and its status.
func (s session) startOneOff(ctx context.Context, r console.Request, p *process) error {
	creating, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	if err := backend.CreateOneOff(creating, s.root, backend.OneOff{Group: s.group, Service: s.service, Name: s.container, Request: r}, os.Stderr); err != nil {
		return err
	}
	attached, err := s.boxd.ContainerAttach(ctx, s.container, client.ContainerAttachOptions{Stream: true, Stdin: true, Stdout: true, Stderr: true, DetachKeys: detachKeys})
	if err != nil {
		return err
	}
	removal := s.boxd.ContainerWait(ctx, s.container, client.ContainerWaitOptions{Condition: container.WaitConditionRemoved})
	p.status = sync.OnceValues(func() (int, error) {
		select {
		case exit := <-removal.Result:
			return int(exit.StatusCode), nil
		case err := <-removal.Error:
			return 0, err
		}
	})
	go func() { _, _ = p.status() }() // the client's goroutine ends only when its result is taken
	if _, err := s.boxd.ContainerStart(ctx, s.container, client.ContainerStartOptions{}); err != nil {
		attached.Close()
		return err
	}
	p.HijackedResponse = attached.HijackedResponse
	return nil
}
