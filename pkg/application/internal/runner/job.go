package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/command"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// runJob runs a one-off container of the service, whose output goes to the journal.
func (t task) runJob(ctx context.Context) error {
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

func (t task) discardJob(ctx context.Context, name string) {
	found, err := t.Docker.Client().ContainerInspect(context.WithoutCancel(ctx), name, client.ContainerInspectOptions{})
	if err == nil && found.Container.Config.Labels[project.GroupLabel] == t.Group {
		t.discard(ctx, found.Container.ID)
	}
}

// createJob waits until neither a turn nor a move is in the way.
func (t task) createJob(ctx context.Context, name, lock string) error {
	unlock, err := lockWhen(ctx, t.local, func() bool { return !t.local.Hold().Has(t.Service) && !isOnTrial(t.local) })
	if err != nil {
		return err
	}
	defer unlock()
	a, err := t.local.Assignment()
	if err != nil {
		return err
	}
	services, err := readServices(t.local, a)
	if err != nil {
		return err
	}
	v, err := t.survey(ctx, t.local, a.Document, services)
	if err != nil {
		return err
	}
	for _, s := range services {
		if text := v.lostVolume(ctx, s); text != "" && s.Name == t.Service {
			return errors.New("it " + text)
		}
	}
	_, loaded, err := t.load(ctx, t.local, services)
	if err != nil {
		return err
	}
	one, err := loaded.WithSelectedServices([]string{t.Service}, types.IgnoreDependencies)
	if err != nil {
		return err
	}
	one = one.WithoutUnnecessaryResources()
	s := one.Services[t.Service]
	s.Logging, s.PostStart = &types.LoggingConfig{Driver: "none"}, nil
	delete(s.Labels, project.SecretsLabel) // a new value must not run it again
	s.Labels = s.Labels.Add(project.LockLabel, lock)
	one.Services[t.Service] = s
	for key, network := range one.Networks { // or Compose might replace one
		one.Networks[key] = types.NetworkConfig{Name: network.Name, External: true}
	}
	n := t.Node
	n.Docker = withoutStart{t.Docker}
	compose, err := n.newCompose()
	if err != nil {
		return err
	}
	_, err = compose.RunOneOffContainer(ctx, one, api.RunOptions{CreateOptions: api.CreateOptions{IgnoreOrphans: true}, Service: t.Service, Name: name, Detach: true, NoDeps: true})
	return err
}

// withoutStart makes Compose only create a container, so that its output and its exit code cannot be missed.
type withoutStart struct{ command.Cli }

func (c withoutStart) Client() client.APIClient { return startless{c.Cli.Client()} }

type startless struct{ client.APIClient }

func (startless) ContainerStart(context.Context, string, client.ContainerStartOptions) (client.ContainerStartResult, error) {
	return client.ContainerStartResult{}, nil
}
