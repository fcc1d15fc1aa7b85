package decide

import (
	"errors"
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides about the starts that are no part of a revision: restarts, one-off containers and standbys.

// ErrNotAssigned is about a service that the node no longer has.
var ErrNotAssigned = errors.New("the service no longer belongs to this node")

// Migrating returns the containers that neither a restart nor a reboot may cut short.
func Migrating(f *state.Facts) state.Containers {
	g := newPlanner(f).migrations
	g.find()
	return append(g.running, f.Containers.Where(func(c *state.Container) bool { return g.isPreparing(c, state.Converting) })...)
}

// Restart plans the restart of all the named containers, or refuses. It also makes a plan if the record cannot be read.
func Restart(f *state.Facts, r project.Restart) (Plan, error) {
	p := newPlanner(f)
	p.migrations.running = Migrating(f)
	if r.Standby != "" {
		return p.plan(), p.restarts.check(r.Standby)
	}
	for _, name := range r.Containers {
		at := slices.IndexFunc(p.containers.remaining, func(c *state.Container) bool { return c.Name == name })
		if at < 0 && r.SkipsIdle {
			continue
		}
		if at < 0 {
			return Plan{}, fmt.Errorf("the container %s has just been replaced or removed; run the command again", name)
		}
		c := p.containers.remaining[at]
		s, isWanted := p.request.Find(c.Service)
		if isWanted && s.IsStopped() || p.restarts.isWaitingSuccessor(c) || r.SkipsIdle && p.restarts.isIdle(c) {
			continue
		}
		if err := p.restarts.check(c.Service); err != nil {
			return Plan{}, err
		}
		if c.Condition == condition.Created { // whoever has created it records the start first
			return Plan{}, BusyError{fmt.Errorf("service %s has not been started yet; 'appctl start -p %s' starts it", c.Service, f.Local.Group)}
		}
		p.ops.prepare = append(p.ops.prepare, Cycle{c})
	}
	return p.plan(), nil
}

// A restartGuard says which containers may be restarted now.
type restartGuard struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	containers *containerView
	migrations *migrationGuard
}

// check returns what is in the way of a service's restart.
func (g *restartGuard) check(service string) error {
	if g.facts.Hold.Has(service) {
		return BusyError{g.facts.Hold.Explain(g.facts.Local.Group, service)}
	}
	if g.record.Transaction.IsOpen() {
		return fmt.Errorf("service %s is closed for an upgrade; wait until that has ended, or give it up with 'appctl rollback -p %s'", service, g.facts.Local.Group)
	}
	if lack := g.facts.Wants[service].LacksData; lack != "" { // boxd would refuse the start only after the stop
		return fmt.Errorf("service %s %s", service, lack)
	}
	if c := g.migrations.protector(service); c != nil {
		return StillMigrating(c)
	}
	if !g.record.Runs[service].IsMigration {
		return nil
	}
	if len(g.migrations.running) > 0 { // two migrations must not run at once
		return StillMigrating(g.migrations.running[0])
	}
	trial := g.record.Trial
	isOnTrial := !trial.Began.IsZero() && trial.ReadySince.IsZero() && !trial.Reverted
	for _, r := range g.record.Restores {
		isOnTrial = isOnTrial || r.Phase == state.Staged || r.Phase == state.Installed
	}
	if isOnTrial { // which would replace the migration, or swap the data under it
		return BusyError{fmt.Errorf("service %s is a migration, and a deploy or a restore has not ended; wait for that, or deploy again", service)}
	}
	return nil
}

// isWaitingSuccessor reports whether a container must not start before its predecessor has stopped.
func (g *restartGuard) isWaitingSuccessor(c *state.Container) bool {
	s, isWanted := g.request.Find(c.Service)
	if !isWanted {
		s = spec.Service{Service: &project.Service{Name: c.Service}}
	}
	return !c.IsActive && slices.ContainsFunc(g.containers.remaining.Handovers(s), func(h state.Handover) bool { return h.New == c })
}

// isIdle reports whether a container has no use for a new secret. The old value may be why a container has crashed or could not start.
func (g *restartGuard) isIdle(c *state.Container) bool {
	if g.record.Runs[c.Service].IsMigration { // it runs once for a revision
		return true
	}
	hasCrashed := slices.ContainsFunc(g.facts.Engine.Containers, func(found container.InspectResponse) bool {
		return found.ID == c.ID && condition.Crashed(found)
	})
	return !c.IsActive && c.Condition != condition.CannotStart && !hasCrashed
}

// OneOff returns a service if it may get a one-off container now.
func OneOff(f *state.Facts, name string) (spec.Service, error) {
	s, isWanted := f.Find(name)
	switch {
	case !isWanted:
		return s, ErrNotAssigned
	case f.Hold.Has(name): // it would write to a copy that is about to be left
		return s, f.Hold.Explain(f.Local.Group, name)
	}
	return s, CheckData(f, WithAdopted(f.Request, f.Record, s))
}

// Standby returns the container that the unit of a service with standbys starts. That is nil while the unit has to wait:
// until a plan has created it, the node has its secrets and its data, and the services that the node has lost are gone.
func Standby(status state.Status, r spec.Request, name string) (*state.Container, error) {
	own, w := status.Containers.Of(name), status.Wants[name]
	othersLinger := slices.ContainsFunc(status.Containers.Active(), func(c *state.Container) bool { return !r.Includes(c.Service) })
	switch {
	case othersLinger, len(own) != 1, w.LacksSecret != "", w.LacksData != "", w.IsHeld:
		return nil, nil
	case !r.Includes(name):
		return nil, ErrNotAssigned
	}
	return own[0], nil
}
