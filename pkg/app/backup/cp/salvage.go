package cp

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/inventory"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// This file is the node's side of `appctl salvage`.

// salvage stops the writers of the service's mounts, gives those mounts the files of a leftover, and starts the writers again.
func (c *copying) salvage(ctx context.Context, from string) error {
	if err := c.exclude(ctx); err != nil {
		return err
	}
	assignment, err := c.op.AwaitCalm(ctx)
	if err != nil {
		return err
	}
	var healthy state.Containers
	err = c.op.InTurn(ctx, func() error {
		all, err := c.findSalvages(ctx, from)
		if err != nil {
			return err
		}
		if c.request.DryRun {
			for _, s := range all {
				c.op.Notef("this copies %s", s)
			}
			return nil
		}
		err = c.op.CarryOut(ctx, nil, func(f *state.Facts) (decide.Plan, error) {
			healthy = f.Containers.Where(func(c *state.Container) bool { return c.Condition == condition.Healthy })
			return decide.Pause(f, lists.Map(all, func(s inventory.Salvage) spec.MountedPlace { return s.Place }))
		})
		if err != nil {
			return err
		}
		err = c.install(ctx, all)
		return errors.Join(err, c.op.CarryOut(context.WithoutCancel(ctx), nil, decide.Release))
	})
	if err != nil {
		return err
	}
	if err := c.op.BringBack(ctx, healthy, assignment); err != nil {
		return fmt.Errorf("the files are copied, but %w", err)
	}
	return nil
}

// findSalvages has project.TurnLock.
func (c *copying) findSalvages(ctx context.Context, from string) ([]inventory.Salvage, error) {
	if err := c.op.CheckCalm(); err != nil {
		return nil, err
	}
	if err := c.checkOwnership(ctx); err != nil {
		return nil, err
	}
	f, err := c.op.Look(ctx)
	if err != nil {
		return nil, err
	}
	var places []spec.MountedPlace
	for _, p := range f.Record.Data[c.request.Service].Places {
		info, err := os.Stat(p.Path)
		isLocalDir := err == nil && info.IsDir() && !f.Volumes[p.Volume].IsMountedOnUse() && !f.LacksDisk(p.Path)
		isWanted := c.request.Mount == "" || path.Clean(c.request.Mount) == p.Target
		isOfReplica := slices.ContainsFunc(places, func(other spec.MountedPlace) bool { return other.Target == p.Target })
		if isLocalDir && isWanted && !isOfReplica && !p.ReadOnly && !p.IsSystem {
			places = append(places, p)
		}
	}
	if len(places) == 0 && c.request.Mount != "" {
		return nil, fmt.Errorf("service %s has no volume or directory of its node at %s that it can write to", c.request.Service, c.request.Mount)
	}
	return inventory.FindSalvages(ctx, c.op.Local, c.request.Service, c.request.Leftover, from, places)
}

// install changes no mount until all files have been copied. The rest only renames and links.
func (c *copying) install(ctx context.Context, all []inventory.Salvage) (err error) {
	staging := make([]string, len(all))
	defer func() { // BEFORE the service can see them. The end of the operation tries again
		for _, dir := range staging {
			_ = os.RemoveAll(dir)
		}
	}()
	for i, s := range all {
		staging[i], err = c.op.Stage(s.Place.Path)
		if err == nil {
			err = s.Stage(ctx, staging[i])
		}
		if err != nil {
			return fmt.Errorf("cannot copy the files to %s, so nothing has changed: %w", s.Place, err)
		}
	}
	leftover, isNeeded := inventory.NewLeftover(c.op.Local, c.request.Service), false
	for i, s := range all {
		hasReplaced, err := s.Install(context.WithoutCancel(ctx), staging[i], leftover)
		if err != nil {
			return fmt.Errorf("cannot put all files into %s, whose replaced files are in the leftover %s: %w", s.Place, path.Base(leftover), err)
		}
		isNeeded = isNeeded || hasReplaced
		c.op.Notef("copied %s", s)
	}
	if !isNeeded {
		return os.RemoveAll(leftover)
	}
	c.op.Notef("the files that were in their way are in the leftover %s", path.Base(leftover))
	return nil
}
