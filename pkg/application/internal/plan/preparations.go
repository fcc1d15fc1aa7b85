package plan

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/application/internal/judge"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file protects a service's first start on empty data, in which a database runs its init scripts.
//
// That may outlast its trial. The revert then leaves the container running, and a retry of the same definition keeps it
// and waits for its health. But nothing tells a long import from a service that hangs for a wrong setting. So a trial
// that changes or removes the service does stop it, and warns that its data may be half initialised.

// isPreparing reports whether a container seems to be still at some kind of work on its data.
func (p *planner) isPreparing(c *state.Container, kind state.PreparationKind) bool {
	preparation := p.Record.Runs[c.Service].Preparation
	return preparation.Kind == kind && p.facts.HasWritten(c.Service) && judge.IsPreparing(p.facts.Status, c, preparation)
}

func (p *planner) isInitialising(c *state.Container) bool {
	return p.isPreparing(c, state.Initialising)
}

// notePreparations forgets those that have ended well.
func (p *planner) notePreparations() {
	for name, run := range p.Record.Runs {
		own := p.containers.Of(name)
		goesOn := slices.ContainsFunc(own, func(c *state.Container) bool { return judge.IsPreparing(p.facts.Status, c, run.Preparation) })
		hasEnded := slices.ContainsFunc(own, func(c *state.Container) bool { return judge.HasPrepared(p.facts.Status, c, run.Preparation) })
		wasJudged := run.Preparation.HasWorked && p.Purpose == spec.Trial // its own deploy has reported any crash
		if !goesOn && (hasEnded || wasJudged) {
			run.Preparation = state.Preparation{}
			p.Record.Runs[name] = run
		}
	}
}

// planFirstStart takes the update of a service that a trial changes.
func (p *planner) planFirstStart(u *Update) {
	s := u.Service
	isWritten := slices.ContainsFunc(p.placesOf(s), func(place spec.Place) bool { return !place.ReadOnly && p.facts.Written[place.Location] })
	running := p.predecessors(s).Active()
	isNew := slices.ContainsFunc(p.placesOf(s), func(place spec.Place) bool { // a predecessor may fill its own as it stops
		return !place.ReadOnly && !slices.ContainsFunc(running, func(c *state.Container) bool { return writes(c.Mounts, place) })
	})
	goesOn := slices.ContainsFunc(running, p.isInitialising)
	u.Replaces = len(running) > 0
	switch {
	case len(s.Data) == 0, s.Once, s.Replicas == 0:
	case !isWritten:
		if isNew || len(running) == 0 {
			u.Prepares = state.Initialising
		}
	case goesOn && u.Step.Action == project.Keep:
		p.Record.Trial.MayMigrate = append(p.Record.Trial.MayMigrate, s.Name)
	case goesOn:
		p.warnf(s.Name, "seems to be still in its first start, which this change cuts short, so %s", p.halfInitialised(s.Name))
	case p.isUnfinished(s.Name):
		p.warnf(s.Name, "has not been seen to finish its first start, so %s", p.halfInitialised(s.Name))
	}
}

// noteUnfinished tells whoever has deployed a failed revision what its first starts have left.
func (p *planner) noteUnfinished() {
	var names []string
	for name := range p.Record.Runs {
		if p.isUnfinished(name) && len(p.migrating.Of(name)) == 0 {
			names = append(names, name)
		}
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		p.notef(name, "has not been seen to finish its first start, so %s", p.halfInitialised(name))
	}
}

func (p *planner) isUnfinished(service string) bool {
	preparation := p.Record.Runs[service].Preparation
	return preparation.Kind == state.Initialising && !preparation.HasWorked && p.facts.HasWritten(service)
}

func (p *planner) halfInitialised(service string) string {
	return judge.Damage(state.Initialising, p.facts.Local.Group, service)
}
