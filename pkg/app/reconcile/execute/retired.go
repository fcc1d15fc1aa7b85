package execute

import (
	"context"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// This file keeps the containers of a transaction's old version until its end, so that the files in no mount come back with them.

// retires reports whether a container has to be retired instead of removed.
func (r *run) retires(c *state.Container) bool {
	t := r.record.Transaction
	return t.MayGoOn() && t.IsOld(c)
}

// unretire comes BEFORE state.Returning is recorded, and after the new containers have given up their names.
func (r *run) unretire(ctx context.Context) error {
	r.changed()
	retired, err := r.Host.Retired(ctx)
	if err != nil {
		return err
	}
	for _, c := range retired.Where(r.record.Transaction.IsOld) { // an earlier transaction may have left the others
		if err := r.Host.Unretire(ctx, c); err != nil {
			return fmt.Errorf("cannot bring the old container of service %s back: %w", c.Service, err)
		}
	}
	return nil
}

func (r *run) removeRetired(ctx context.Context) error {
	retired, err := r.Host.Retired(ctx)
	if err != nil {
		return err
	}
	for _, c := range retired {
		r.keepLog(ctx, c, false)
		if err := r.Host.RemoveRetired(ctx, c); err != nil {
			return fmt.Errorf("cannot remove the old container of service %s: %w", c.Service, err)
		}
	}
	return nil
}

// replacedServices names the services that have not got their old containers back.
func (r *run) replacedServices(status state.Status) (names []string) {
	for id, service := range r.record.Transaction.Old {
		s, isWanted := r.plan.Find(service)
		if isWanted && !s.Once && status.Containers.Find(id) == nil {
			names = append(names, service)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
