package data

import (
	"bytes"
	"context"
	"io"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file runs the containers that are no service's.

// operationLabel has the group on the containers that end with an operation.
const operationLabel = project.GroupLabel + ".operation"

func bind(source, target string, readOnly bool) mount.Mount {
	return mount.Mount{Type: mount.TypeBind, Source: source, Target: target, ReadOnly: readOnly}
}

// attend starts a container, and copies its output until it exits or ctx ends.
func (n Node) attend(ctx context.Context, id string, stdout, stderr io.Writer) (code int, err error) {
	boxd := n.Docker.Client()
	attached, err := boxd.ContainerAttach(ctx, id, client.ContainerAttachOptions{Stream: true, Stdout: true, Stderr: true})
	if err != nil {
		return 0, err
	}
	defer attached.Close()
	defer context.AfterFunc(ctx, attached.Close)()
	if _, err := boxd.ContainerStart(ctx, id, client.ContainerStartOptions{}); err != nil {
		return 0, err
	}
	_, _ = stdcopy.StdCopy(stdout, stderr, attached.Reader) // the exit code counts
	exit := boxd.ContainerWait(ctx, id, client.ContainerWaitOptions{Condition: container.WaitConditionNotRunning})
	select {
	case result := <-exit.Result:
		return int(result.StatusCode), nil
	case err := <-exit.Error:
		return 0, err
	}
}

// discard stops and removes a container with its anonymous volumes. The next operation or run tries again.
func (n Node) discard(ctx context.Context, id string) {
	ctx = context.WithoutCancel(ctx)
	_, _ = n.Docker.Client().ContainerStop(ctx, id, client.ContainerStopOptions{})
	_, _ = n.Docker.Client().ContainerRemove(ctx, id, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
}

// lines passes on the lines that have text, shortened.
type lines struct {
	each func(string)
	rest []byte
}

func (l *lines) Write(p []byte) (int, error) {
	const longest = 1000
	for _, b := range p {
		if b != '\n' {
			l.rest = append(l.rest, b)[:min(len(l.rest)+1, longest)]
			continue
		}
		if line := bytes.TrimSpace(l.rest); len(line) > 0 {
			l.each(string(line))
		}
		l.rest = l.rest[:0]
	}
	return len(p), nil
}
