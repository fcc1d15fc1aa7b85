package decide

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// A migrationGuard protects the migrations that are under way, and the services that they work on.
type migrationGuard struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	report     *report
	containers *containerView
	ops        *operationList

	running state.Containers // which must not be stopped
}

// noteFailure comes BEFORE a migration's containers are removed. Without containers, the migration would pass for completed.
func (g *migrationGuard) noteFailure(migration string) {
	run := g.record.Runs[migration]
	run.HasFailed = run.HasFailed || health.Completed(g.facts.Status, migration).Final
	g.record.Runs[migration] = run
}

// find finds the containers that must not be stopped, which includes the containers in a first import.
func (g *migrationGuard) find() {
	g.running = g.containers.remaining.Where(func(c *state.Container) bool { return g.isMigrating(c) || g.isInitialising(c) })
}

func (g *migrationGuard) isMigrating(c *state.Container) bool {
	return health.IsMigrating(c, g.record.Runs[c.Service], g.facts.Now)
}

// overrule lets an operator's change or removal go on beside a long first start. A preview waits for nothing.
func (g *migrationGuard) overrule() {
	isRemoval := g.request.Purpose == spec.Repair && g.request.Document == ""
	if g.request.Purpose == spec.Trial || isRemoval {
		g.running = g.running.Where(g.isMigrating)
	}
	if !g.request.Preview {
		return
	}
	for _, c := range g.running {
		g.report.warnf(c.Service, stillMigrating+", and the change waits for that")
	}
	g.running = nil
}

// isProtected reports whether a service migrates, or runs with data that a migration may be working on.
func (g *migrationGuard) isProtected(service string) bool { return g.protector(service) != nil }

// protector returns the migrating container for whose sake a service must keep running, or nil.
func (g *migrationGuard) protector(service string) *state.Container {
	if len(g.containers.remaining.Of(service).Active()) == 0 {
		return nil
	}
	hasData := len(g.facts.Record.Data[service].Places) > 0
	for _, c := range g.running {
		run := g.record.Runs[c.Service]
		mayUseAnyData := run.Preparation.Kind != state.Initialising
		if c.Service == service || slices.Contains(run.DependsOn, service) || hasData && mayUseAnyData {
			return c
		}
	}
	return nil
}

const stillMigrating = "is still migrating or initialising its data"

// StillMigrating is the reason why something has to wait for a container. It is a BusyError.
func StillMigrating(c *state.Container) error {
	return BusyError{fmt.Errorf("service %s %s; wait until it has ended, or cut it short with 'docker stop %s' on its node", c.Service, stillMigrating, c.Name)}
}

func (g *migrationGuard) postpone() { g.ops.postponed = StillMigrating(g.running[0]) }

// outlastsMigrations reports whether a migration runs, so that nothing may be tidied up. A revert then waits for as long as
// the migration's own trial would have, so that the next revision starts it on no other node. A revert never ends a migration.
func (g *migrationGuard) outlastsMigrations() bool {
	if len(g.running) == 0 || g.request.Purpose != spec.Revert {
		return len(g.running) > 0
	}
	for _, c := range g.running {
		if until := g.record.Runs[c.Service].MigratesUntil; g.facts.Now.Before(until) {
			g.ops.finish = append(g.ops.finish, AwaitMigration{c, until})
			g.ops.isProvisional = true
		}
	}
	if g.ops.postponed == nil {
		g.report.notes = append(g.report.notes, StillMigrating(g.running[0]).Error())
	}
	return true
}

// isPreparing reports whether a container seems to be still at some kind of work on its data.
func (g *migrationGuard) isPreparing(c *state.Container, kind state.PreparationKind) bool {
	preparation := g.record.Runs[c.Service].Preparation
	return preparation.Kind == kind && g.facts.HasWritten(c.Service) && health.IsPreparing(g.facts.Status, c, preparation)
}

func (g *migrationGuard) isInitialising(c *state.Container) bool {
	return g.isPreparing(c, state.Initialising)
}
