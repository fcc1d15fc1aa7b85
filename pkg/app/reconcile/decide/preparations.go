package decide

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A preparationGuard protects a service's first start on empty data, in which a database runs its init scripts.
//
// That may outlast its trial. The revert then leaves the container running, and a retry of the same definition keeps it
// and waits for its health. But nothing tells a long import from a service that hangs for a wrong setting. So a trial
// that changes or removes the service does stop it, and warns that its data may be half initialised.
type preparationGuard struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	report     *report
	containers *containerView
	migrations *migrationGuard
	places     *placeFinder
	renames    *renameFinder
}

// notePreparations forgets the preparations that have ended well.
func (g *preparationGuard) notePreparations() {
	for name, run := range g.record.Runs {
		own := g.containers.remaining.Of(name)
		goesOn := slices.ContainsFunc(own, func(c *state.Container) bool { return health.IsPreparing(g.facts.Status, c, run.Preparation) })
		hasEnded := slices.ContainsFunc(own, func(c *state.Container) bool { return health.HasPrepared(g.facts.Status, c, run.Preparation) })
		wasJudged := run.Preparation.HasWorked && g.request.Purpose == spec.Trial // its own deploy has reported any crash
		if !goesOn && (hasEnded || wasJudged) {
			run.Preparation = state.Preparation{}
			g.record.Runs[name] = run
		}
	}
}

// planFirstStart takes the update of a service that a trial changes.
func (g *preparationGuard) planFirstStart(u *Update) {
	s := u.Service
	isWritten := slices.ContainsFunc(g.places.of(s), func(place spec.MountedPlace) bool { return !place.ReadOnly && g.facts.Written[place.Location] })
	running := g.renames.predecessors(s).Active()
	isNew := slices.ContainsFunc(g.places.of(s), func(place spec.MountedPlace) bool { // a predecessor may fill its own places as it stops
		return !place.ReadOnly && !slices.ContainsFunc(running, func(c *state.Container) bool { return writes(c.Mounts, place) })
	})
	goesOn := slices.ContainsFunc(running, g.migrations.isInitialising)
	u.Replaces = len(running) > 0
	switch {
	case len(s.Data) == 0, s.Once, s.Replicas == 0:
	case !isWritten:
		if isNew || len(running) == 0 {
			u.Prepares = state.Initialising
		}
	case goesOn && u.Step.Action == project.Keep:
		g.record.Trial.MayMigrate = append(g.record.Trial.MayMigrate, s.Name)
	case goesOn:
		g.report.warnf(s.Name, "seems to be still in its first start, which this change cuts short, so %s", g.halfInitialised(s.Name))
	case g.isUnfinished(s.Name):
		g.report.warnf(s.Name, "has not been seen to finish its first start, so %s", g.halfInitialised(s.Name))
	}
}

// noteUnfinished tells whoever has deployed a failed revision what its first starts have left.
func (g *preparationGuard) noteUnfinished() {
	for _, name := range slices.Sorted(maps.Keys(g.record.Runs)) {
		if g.isUnfinished(name) && len(g.migrations.running.Of(name)) == 0 {
			g.report.notef(name, "has not been seen to finish its first start, so %s", g.halfInitialised(name))
		}
	}
}

func (g *preparationGuard) isUnfinished(service string) bool {
	preparation := g.record.Runs[service].Preparation
	return preparation.Kind == state.Initialising && !preparation.HasWorked && g.facts.HasWritten(service)
}

func (g *preparationGuard) halfInitialised(service string) string {
	return health.Damage(state.Initialising, g.facts.Local.Group, service)
}
