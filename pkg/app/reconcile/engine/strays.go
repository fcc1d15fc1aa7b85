package engine

import (
	"context"
	"fmt"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/inventory"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

func (e *Engine) KeepFiles(ctx context.Context, c *state.Container, isThorough bool) (dir string, err error) {
	if err := e.SettleJournals(ctx, c); err != nil {
		return "", err
	}
	strays := inventory.StraysOf(c, e.nextTargets(c.Service), isThorough)
	found, err := e.Engine.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil {
		return "", unlessGone(err)
	}
	dir, err = strays.Keep(ctx, e.Local, found.Container)
	if err != nil {
		return "", fmt.Errorf("cannot keep the files that the container %s has outside its volumes: %w", c.Name, err)
	}
	if dir != "" {
		e.Warnf("service %s had files outside its volumes; they are kept in %s", c.Service, dir)
	}
	return dir, nil
}

// nextTargets returns where a service's next container has writable volumes and directories, if Define has said that.
func (e *Engine) nextTargets(service string) (targets []string) {
	if e.project == nil {
		return nil
	}
	for _, m := range e.project.Services[service].Volumes {
		if !m.ReadOnly && (m.Type == types.VolumeTypeVolume || m.Type == types.VolumeTypeBind) {
			targets = append(targets, m.Target)
		}
	}
	return targets
}

func (e *Engine) FillMounts(ctx context.Context, c *state.Container, from state.Succession) (filled []string, err error) {
	return inventory.Fill(ctx, e.Local, c, from)
}

func (e *Engine) NewDatabase(ctx context.Context, c *state.Container, from state.Succession) (string, error) {
	return inventory.NewDatabase(ctx, e.Engine, e.Local, c, from)
}
