// Package engine is the execute.Host of a real node: boxd, Compose's library and the disk. It also has the locks that
// keep a project's commands apart. It decides nothing.
//
// It runs on a node, in the helper process. Package helper and the packages for backups call it.
package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/census"
	"github.com/corebox-os/corebox/pkg/app/reconcile/execute"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// An Engine acts on one project, for one goroutine.
type Engine struct {
	observe.Observer
	docker  command.Cli
	project *types.Project // the node's compose.yaml, once it was read
	// preStart has an entry for each service that this process has created. It says whether the hooks are still to run.
	preStart  map[string]bool
	redactors func() *strings.Replacer
	steps     *os.File // locked between LockSteps and its unlock, except during Sleep
}

// New does not yet connect to the engine.
func New(docker command.Cli, l projectdir.Local) *Engine {
	observer := observe.Observer{Local: l, Engine: docker.Client(), Last: new(census.Inspections)}
	return &Engine{Observer: observer, docker: docker, redactors: local.Root(l.Root).Redactors(), preStart: map[string]bool{}}
}

// longestWait bounds the waits of a context without a deadline.
const longestWait = time.Hour

// Executor returns an executor whose waits end with a context.
func (e *Engine) Executor(ctx context.Context) execute.Executor {
	deadline, isLimited := ctx.Deadline()
	if !isLimited {
		deadline = time.Now().Add(longestWait)
	}
	return execute.Executor{Host: e, Deadline: deadline}
}

// Now implements execute.Host, as do the other methods without a comment.
func (*Engine) Now() time.Time { return time.Now() }

func (e *Engine) Warnf(format string, args ...any) {
	text := observe.Redact(e.Local, fmt.Sprintf(format, args...))
	_, _ = fmt.Fprintf(e.docker.Err(), "group %s: %s\n", e.Local.Group, strings.TrimSpace(text)) // a lost log must not stop a service
}

func unlessGone(err error) error {
	if errdefs.IsNotFound(err) {
		return nil
	}
	return err
}

func (e *Engine) Stop(ctx context.Context, c *state.Container) error {
	_, err := e.Engine.ContainerStop(ctx, c.ID, client.ContainerStopOptions{})
	if err != nil {
		return unlessGone(err)
	}
	if err := e.SettleJournals(ctx, c); err != nil { // the container keeps them, and Remove tries again
		e.Warnf("%v", err)
	}
	return nil
}

func (e *Engine) Abort(ctx context.Context, containers state.Containers) error {
	failures := make([]error, len(containers))
	var stopping sync.WaitGroup
	for i, c := range containers {
		stopping.Go(func() {
			_, err := e.Engine.ContainerStop(ctx, c.ID, client.ContainerStopOptions{Timeout: new(1)})
			failures[i] = unlessGone(err)
		})
	}
	stopping.Wait()
	return errors.Join(failures...)
}

func (e *Engine) Restart(ctx context.Context, c *state.Container) error {
	_, err := e.Engine.ContainerRestart(ctx, c.ID, client.ContainerRestartOptions{})
	return err
}

func (e *Engine) Remove(ctx context.Context, c *state.Container) error {
	if err := e.SettleJournals(ctx, c); err != nil {
		return err
	}
	_, err := e.Engine.ContainerRemove(ctx, c.ID, client.ContainerRemoveOptions{Force: true})
	return unlessGone(err)
}

func (e *Engine) Rename(ctx context.Context, c *state.Container, name string) error {
	_, err := e.Engine.ContainerRename(ctx, c.ID, client.ContainerRenameOptions{NewName: name})
	return err
}

func (e *Engine) CreateNetwork(ctx context.Context, name string) error {
	if _, err := e.Engine.NetworkCreate(ctx, name, client.NetworkCreateOptions{}); err != nil && !errdefs.IsConflict(err) {
		return fmt.Errorf("cannot create the network %s: %w", name, err)
	}
	return nil
}

func (e *Engine) RemoveNetwork(ctx context.Context, n state.Network) error {
	if _, err := e.Engine.NetworkRemove(ctx, n.ID, client.NetworkRemoveOptions{}); unlessGone(err) != nil {
		return fmt.Errorf("cannot remove the network %s: %w", n.Name, err)
	}
	return nil
}
