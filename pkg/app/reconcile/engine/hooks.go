package engine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// PostStart notes for which start of a container the hooks have succeeded, because a boot may be repeated.
func (e *Engine) PostStart(ctx context.Context, c *state.Container) error {
	one, err := e.only(ctx, c.Service)
	if err != nil {
		return err
	}
	config := one.Services[c.Service]
	if len(config.PostStart) == 0 {
		return nil
	}
	found, err := e.Engine.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil {
		return err
	}
	mark := filepath.Join(e.Local.Root, project.RunDir, "post-start", e.Local.Group+"."+c.Service+"."+c.Number)
	start := c.ID + " " + found.Container.State.StartedAt
	if last, err := os.ReadFile(mark); err == nil && string(last) == start {
		return nil
	}
	config.PreStop = nil
	one.Services[c.Service] = config
	library, err := e.composeOn(hookRunner{e.Engine, c.ID})
	if err != nil {
		return err
	}
	if err := library.Restart(ctx, e.Local.Group, api.RestartOptions{Project: one}); err != nil {
		return fmt.Errorf("its post_start hook has failed: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(mark), 0o755); err != nil {
		return err
	}
	return os.WriteFile(mark, []byte(start), 0o644)
}
