package boxwatch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/box/freezer"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/probe"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// Health returns the result of a container's own check. A restarted engine reports "starting"
// for containers that were healthy, so that is no verdict.
func (w *Watcher) Health(run service.Run) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch c, found := w.containers[run.ID]; {
	case !found || c.Run != run:
		return probe.Down("the container has exited")
	case c.condition == condition.Unhealthy:
		return probe.Down("the container is unhealthy")
	case c.condition != condition.Healthy:
		return fmt.Errorf("%w: the container's health is starting", probe.ErrUnknown)
	}
	return nil
}

// Exec runs a shell command in a container.
func (w *Watcher) Exec(ctx context.Context, run service.Run, command string) error {
	if !w.isConnected() { // a request would start an engine that was stopped
		return fmt.Errorf("%w: boxd is not running", probe.ErrUnknown)
	}
	created, err := w.client.ExecCreate(ctx, run.ID, client.ExecCreateOptions{Cmd: []string{"/bin/sh", "-c", command}, AttachStdout: true, AttachStderr: true})
	if err != nil {
		return fmt.Errorf("%w: %v", probe.ErrUnknown, err)
	}
	var output probe.Output
	attached, err := w.client.ExecAttach(ctx, created.ID, client.ExecAttachOptions{})
	if err == nil {
		defer attached.Close()
		defer context.AfterFunc(ctx, attached.Close)()
		_, err = stdcopy.StdCopy(&output, &output, attached.Reader)
	}
	code, inspectErr := w.await(ctx, created.ID)
	switch {
	case inspectErr != nil:
		return inspectErr
	case code != 0:
		return output.Explain(fmt.Errorf("exit status %d", code))
	}
	return err
}

// await returns the exit code. When ctx ends first it kills the process, which the API cannot do.
func (w *Watcher) await(ctx context.Context, id string) (int, error) {
	for {
		if !w.isConnected() {
			return 0, fmt.Errorf("%w: boxd has stopped", probe.ErrUnknown)
		}
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		state, err := w.client.ExecInspect(limited, id, client.ExecInspectOptions{})
		cancel()
		switch {
		case err != nil:
			return 0, fmt.Errorf("%w: %v", probe.ErrUnknown, err)
		case !state.Running:
			return state.ExitCode, nil
		case ctx.Err() != nil && state.PID > 1:
			if syscall.Kill(-state.PID, syscall.SIGKILL) != nil { // it leads no process group
				return 0, errors.Join(ctx.Err(), syscall.Kill(state.PID, syscall.SIGKILL))
			}
			fallthrough
		case ctx.Err() != nil:
			return 0, ctx.Err()
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// FrozenSince asks boxd, because a freeze sends no event. It is false if boxd does not respond.
func (w *Watcher) FrozenSince(ctx context.Context, run service.Run, then time.Time) bool {
	if !w.isConnected() { // a request would start an engine that was stopped
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	result, err := w.client.ContainerInspect(ctx, run.ID, client.ContainerInspectOptions{})
	if err != nil {
		return false
	}
	var inspection freezer.Inspection
	err = json.Unmarshal(result.Raw, &inspection)
	return err == nil && !inspection.LastFreeze.Before(then)
}

func (w *Watcher) isConnected() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.connected
}
