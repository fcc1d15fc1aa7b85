package data

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// runJob runs a one-off container of the service, whose output goes to the journal.
func (t *task) runJob(ctx context.Context) error {
	s, err := t.service(ctx)
	if err != nil {
		return err
	}
	if err := t.getImages(ctx, s); err != nil {
		return err
	}
	name := t.Group + "-" + t.Service + "-job"
	t.discardJob(ctx, name) // of a run whose process was killed
	defer t.discardJob(ctx, name)
	if err := t.createJob(ctx, name, s.Tasks().Job.Lock); err != nil {
		return fmt.Errorf("it cannot start: %w", err)
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM) // Compose has reset all handlers
	defer stop()
	t.hasBegun = true
	code, err := t.attend(ctx, name, os.Stdout, os.Stderr)
	if err != nil && ctx.Err() != nil {
		t.discardJob(ctx, name)
		return errStopped
	}
	if err != nil {
		return fmt.Errorf("it cannot run: %w", err)
	}
	if code != 0 {
		return fmt.Errorf("it has exited with code %d; see 'nodectl logs --unit %s.service'", code, s.Tasks().Unit(t.Group, t.Service))
	}
	return nil
}

func (t *task) discardJob(ctx context.Context, name string) {
	found, err := t.Docker.Client().ContainerInspect(context.WithoutCancel(ctx), name, client.ContainerInspectOptions{})
	if err == nil && found.Container.Config.Labels[project.GroupLabel] == t.Group {
		t.discard(ctx, found.Container.ID)
	}
}

// createJob waits until neither a turn nor a move is in the way.
func (t *task) createJob(ctx context.Context, name, lock string) error {
	host := t.host(t.local)
	unlock, err := host.LockWhen(ctx, project.TurnLock, func() bool { return !slices.Contains(t.local.Hold().Services, t.Service) && !host.IsOnTrial() })
	if err != nil {
		return err
	}
	defer unlock()
	return host.CreateOneOff(ctx, api.RunOptions{Service: t.Service, Name: name}, func(_ spec.Service, config *types.ServiceConfig) error {
		config.Labels = config.Labels.Add(project.LockLabel, lock)
		return nil
	})
}
