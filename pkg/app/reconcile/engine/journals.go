package engine

import (
	"context"
	"fmt"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// SettleJournals folds the journals that a stopped container has beside its mounted files into those files.
func (e *Engine) SettleJournals(ctx context.Context, c *state.Container) error {
	mounts, err := e.JournaledMounts(ctx, c)
	if err != nil {
		return err
	}
	for _, m := range mounts {
		if err := e.settle(ctx, c, m); err != nil {
			return fmt.Errorf("cannot complete %s with the journal in the container %s, which has its latest changes: %w", m, c.Name, err)
		}
	}
	return nil
}

func (e *Engine) settle(ctx context.Context, c *state.Container, m spec.MountedPlace) error {
	file, err := e.MountedFile(ctx, m.Path)
	if err != nil {
		return err
	}
	for _, view := range file.Views {
		if view.ID != c.ID {
			continue
		}
		kept, err := file.Settle(ctx, view)
		if err != nil {
			return err
		}
		for _, name := range kept {
			e.Warnf("service %s has left a journal that no longer fits %s; it is kept as %s", c.Service, m, name)
		}
	}
	return nil
}
