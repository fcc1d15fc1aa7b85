package operation

import (
	"context"
	"io"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/pipes"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file runs the containers that belong to no service.

// Label has the group on the containers that end with an operation.
const Label = project.GroupLabel + ".operation"

func Bind(source, target string, readOnly bool) mount.Mount {
	return mount.Mount{Type: mount.TypeBind, Source: source, Target: target, ReadOnly: readOnly}
}

// An InputError comes from the function that writes a container's standard input.
type InputError struct{ error }

func (e InputError) Unwrap() error { return e.error }

// Attend starts a container, and copies its output until it exits or ctx ends. If stdin is not nil and fails, the
// container is stopped BEFORE it sees the end of its input.
func (n Node) Attend(ctx context.Context, id string, stdin func(context.Context, io.Writer) error, stdout, stderr io.Writer) (code int, err error) {
	boxd := n.Docker.Client()
	attached, err := boxd.ContainerAttach(ctx, id, client.ContainerAttachOptions{Stream: true, Stdin: stdin != nil, Stdout: true, Stderr: true})
	if err != nil {
		return 0, err
	}
	defer attached.Close()
	defer context.AfterFunc(ctx, attached.Close)()
	if _, err := boxd.ContainerStart(ctx, id, client.ContainerStartOptions{}); err != nil {
		return 0, err
	}
	running, hasEnded := context.WithCancel(ctx)
	defer hasEnded()
	fed := make(chan error, 1)
	go func() { fed <- n.feed(running, id, attached.HijackedResponse, stdin) }()
	_, uncopied := stdcopy.StdCopy(stdout, stderr, attached.Reader)
	hasEnded()
	attached.Close()
	if err := <-fed; err != nil {
		return 0, InputError{err}
	}
	if uncopied != nil { // it would block on its output
		return 0, uncopied
	}
	exit := boxd.ContainerWait(ctx, id, client.ContainerWaitOptions{Condition: container.WaitConditionNotRunning})
	select {
	case result := <-exit.Result:
		return int(result.StatusCode), nil
	case err := <-exit.Error:
		return 0, err
	}
}

// feed returns no error if the container has ended first, whose exit code then counts.
func (n Node) feed(running context.Context, id string, to client.HijackedResponse, stdin func(context.Context, io.Writer) error) error {
	if stdin == nil {
		return nil
	}
	out := &pipes.CountingWriter{Writer: to.Conn}
	err := stdin(running, out)
	if err == nil {
		_ = to.CloseWrite() // it may have exited
		return nil
	}
	if running.Err() != nil || out.HasFailed {
		return nil
	}
	_, _ = n.Docker.Client().ContainerStop(context.WithoutCancel(running), id, client.ContainerStopOptions{}) // discard tries again
	to.Close()
	return err
}

// Discard stops and removes a container with its anonymous volumes. The next operation or run tries again.
func (n Node) Discard(ctx context.Context, id string) {
	ctx = context.WithoutCancel(ctx)
	_, _ = n.Docker.Client().ContainerStop(ctx, id, client.ContainerStopOptions{})
	_, _ = n.Docker.Client().ContainerRemove(ctx, id, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
}
