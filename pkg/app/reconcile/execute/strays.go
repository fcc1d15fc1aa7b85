package execute

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// This file is about the data that a service has written to its container, and to none of its mounts.

func lossOf(service string) string {
	return "service " + service + " no longer has the data that its old container had in no mount"
}

// keepFiles leaves out the new containers of a transaction, to which no client has written.
func (r *run) keepFiles(ctx context.Context, c *state.Container) error {
	t := r.record.Transaction
	if t.Before != nil && !t.IsOld(c) {
		return nil
	}
	dir, err := r.Host.KeepFiles(ctx, c, t.IsOpen())
	if dir == "" {
		return err
	}
	note := lossOf(c.Service) + fmt.Sprintf("; that data is in %s, and 'appctl salvage %s' puts it into a volume", dir, c.Service)
	if slices.Contains(r.record.Unreported, note) {
		return nil
	}
	r.record.Unreported = append(slices.Clip(r.record.Unreported), note)
	if r.isTrial() { // a revert does not bring it back either
		r.record.Trial.Traces = append(slices.Clip(r.record.Trial.Traces), note)
	}
	if r.facts == nil || r.facts.Unreadable != nil {
		return nil
	}
	return r.save()
}

// fillMounts gives the service's new mounts the files that its old container had at their paths, and reports whether there
// were any. The caller saves the record BEFORE the first start, so that no later plan overwrites what the service writes.
func (u update) fillMounts(ctx context.Context, containers state.Containers) (hasFilled bool, err error) {
	name := u.Service.Name
	from := u.record.Trial.Successions[name]
	if !u.isTrial() || len(from.Fills) == 0 {
		return false, nil
	}
	var filled []string
	if !slices.ContainsFunc(containers, func(c *state.Container) bool { return c.HasStarted }) {
		filled, err = u.Host.FillMounts(ctx, containers[0], from)
		if err != nil {
			return false, err
		}
	}
	from.Fills = nil
	u.record.Trial.Successions[name] = from
	if len(filled) == 0 {
		return false, nil
	}
	const format = "service %s has the files of its old container at %s in a mount now; all data that it had in no mount is also a leftover"
	isOfLoss := func(note string) bool { return strings.HasPrefix(note, lossOf(name)) }
	u.record.Unreported = append(state.Without(u.record.Unreported, isOfLoss), fmt.Sprintf(format, name, strings.Join(filled, ", ")))
	u.record.Trial.Traces = state.Without(u.record.Trial.Traces, isOfLoss)
	return true, nil
}

// judgeDatabases fails an upgrade whose service has begun a database in its container. Such a service looks like a working one.
func (r *run) judgeDatabases(ctx context.Context, status state.Status) condition.Finding {
	for _, c := range status.Containers {
		from := r.record.Trial.Successions[c.Service]
		if !from.IsUpgrade || c.ID == from.Container || r.record.Transaction.IsOld(c) {
			continue
		}
		name, err := r.Host.NewDatabase(ctx, c, from)
		if err != nil {
			f := unchecked(err)
			f.Want = status.Wants[c.Service]
			return f
		}
		if name != "" {
			const format = "has begun the database %s beside its data; tell this version where its data is, or list that path in x-corebox.disposable"
			return condition.Finding{Want: status.Wants[c.Service], Problem: fmt.Sprintf(format, name), Final: true}
		}
	}
	return condition.Finding{}
}
