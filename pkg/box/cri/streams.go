package cri

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/box/cri/stream"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/shim"
)

// url returns where the client that is served by serve has to go.
func (s *Server) url(kind, id string, serve func(http.ResponseWriter, *http.Request) error) string {
	return s.streams.URL(kind, func(w http.ResponseWriter, r *http.Request) {
		if err := serve(w, r); err != nil {
			s.Log.WithError(err).WithField("container", id).Debug("a client of " + kind + " was interrupted")
		}
	})
}

// running finds a container that runs.
func (s *Server) running(id string) (*workload, error) {
	w, err := s.workload(id)
	if err == nil && !w.Running() {
		err = errdefs.ErrFailedPrecondition.WithMessage("the container " + w.ID + " is not running")
	}
	return w, err
}

// Exec returns the address at which a client runs a command in a container.
func (s *Server) Exec(_ context.Context, ask *runtime.ExecRequest) (*runtime.ExecResponse, error) {
	w, err := s.running(ask.GetContainerId())
	if err != nil {
		return nil, err
	}
	want := stream.Options{Stdin: ask.GetStdin(), Stdout: ask.GetStdout(), Stderr: ask.GetStderr(), Terminal: ask.GetTty()}
	run := func(ctx context.Context, c *stream.Client) (int, error) {
		x, err := s.Engine.Exec(w.Container, container.ExecCreateRequest{Cmd: ask.GetCmd(), Tty: ask.GetTty(), AttachStdin: ask.GetStdin(), AttachStdout: true, AttachStderr: true})
		if err != nil {
			return 0, err
		}
		process, err := s.Engine.ExecStart(ctx, x, false)
		if err != nil {
			return 0, err
		}
		if err := pass(ctx, process, c, true); err != nil {
			return 0, err
		}
		select {
		case <-x.Done():
			_, code := x.State()
			return *code, nil
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	return &runtime.ExecResponse{Url: s.url("exec", w.ID, func(rw http.ResponseWriter, r *http.Request) error { return stream.Process(rw, r, want, run) })}, nil
}

// Attach returns the address at which a client sees what a container prints.
func (s *Server) Attach(_ context.Context, ask *runtime.AttachRequest) (*runtime.AttachResponse, error) {
	w, err := s.running(ask.GetContainerId())
	if err != nil {
		return nil, err
	}
	want := stream.Options{Stdin: ask.GetStdin(), Stdout: ask.GetStdout(), Stderr: ask.GetStderr(), Terminal: ask.GetTty()}
	run := func(ctx context.Context, c *stream.Client) (int, error) {
		process, err := s.Engine.Attach(ctx, w.Container)
		if err != nil {
			return 0, err
		}
		return 0, pass(ctx, process, c, w.Record.Config.StdinOnce)
	}
	return &runtime.AttachResponse{Url: s.url("attach", w.ID, func(rw http.ResponseWriter, r *http.Request) error { return stream.Process(rw, r, want, run) })}, nil
}

// pass passes bytes between a process and a client until the process has ended or the client
// has gone. With end the process's input ends with the client's.
func pass(ctx context.Context, process *engine.Streams, c *stream.Client, end bool) error {
	stop := context.AfterFunc(ctx, func() { process.Close() })
	defer stop()
	defer process.Close()
	go func() { // ends with the client's streams
		for size := range c.Sizes {
			process.Resize(size.Width, size.Height)
		}
	}()
	if c.Stdin != nil {
		go func() {
			if _, err := io.Copy(process, c.Stdin); err == nil && end {
				process.CloseWrite()
			}
		}()
	}
	for buffer := make([]byte, 32<<10); ; {
		kind, content, err := process.Next(buffer)
		if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) {
			return ctx.Err()
		}
		if err != nil {
			return err
		}
		to := c.Stdout
		if kind == shim.Stderr {
			to = c.Stderr
		}
		if _, err := to.Write(content); err != nil {
			return err
		}
	}
}

// PortForward returns the address at which a client reaches the ports of a pod.
func (s *Server) PortForward(_ context.Context, ask *runtime.PortForwardRequest) (*runtime.PortForwardResponse, error) {
	p, err := s.pod(ask.GetPodSandboxId())
	if err != nil {
		return nil, err
	}
	if !p.Running() {
		return nil, errdefs.ErrFailedPrecondition.WithMessage("the pod " + p.ID + " is not running")
	}
	dial := func(port uint16) (net.Conn, error) { return dialInside(p.PID, port) }
	return &runtime.PortForwardResponse{Url: s.url("portforward", p.ID, func(w http.ResponseWriter, r *http.Request) error { return stream.Ports(w, r, dial) })}, nil
}

// dialInside connects to a port on the loopback device that a process sees.
func dialInside(pid int, port uint16) (conn net.Conn, err error) {
	err = thread.Run(func() error {
		network, err := unix.Open(fmt.Sprintf("/proc/%d/ns/net", pid), unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(network)
		if err := unix.Setns(network, unix.CLONE_NEWNET); err != nil {
			return err
		}
		// One address at a time: for several the dialer would start goroutines, which are elsewhere.
		if conn, err = net.Dial("tcp4", fmt.Sprintf("127.0.0.1:%d", port)); err != nil {
			var v6 error
			if conn, v6 = net.Dial("tcp6", fmt.Sprintf("[::1]:%d", port)); v6 == nil {
				return nil
			}
		}
		return err
	})
	return conn, err
}
