// Package decide decides what a node does to a project. It is a pure function of the facts that package observe has
// collected: it does no I/O, has no clock, and leaves its arguments as they are. It runs on a node, in the helper
// process. Packages execute and engine call it, and so do the verbs of package helper and the packages for backups.
//
// Every plan keeps these invariants. A trial that would break an invariant is refused, unless it has a consent. Any other
// plan has nobody to ask, so it departs from the request, and says so in its notes.
//
//   - A service starts with all that it has written (losses.go, files.go).
//   - No service starts while its data is owed from a backup, or its disk is missing (disks.go).
//   - No image starts unasked on data that a later image has written (upgrades.go).
//   - No Postgres starts on the data of another major version (postgres.go).
//   - No Redis gets settings under which it ignores the file with its keys (redis.go).
//   - Data gets no writer from another project, and a reader stays with its writer (sharing.go).
//   - A migration is not cut short, and neither is what it works on (migrations.go).
//   - A first start on empty data is not cut short unnoticed (preparations.go).
//   - A held service does not start, and data is copied or replaced only at rest (transfers.go).
//   - Restored data comes and goes with its revision (restores.go).
//   - The data of a transaction goes back only while no client can have written to it (transactions.go).
//
// Each subject is a type that holds only what it needs, and planner.go connects them. See "A change on one node" in docs/development/architecture.md.
package decide

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// Make returns the plan for the request of some facts. isLast says that provisional plans have failed to bring the node
// to rest, as when a unit starts its container again. Whatever still runs is then taken to have written.
func Make(f *state.Facts, isLast bool) (Plan, error) {
	if f.Hold.Unreadable != nil {
		return Plan{}, f.Hold.Unreadable
	}
	p := newPlanner(f)
	if f.Unreadable != nil {
		return p.resumeOnly()
	}
	if p.transactions.endsEarlier() {
		p.ops.isProvisional = true
		return p.plan(), nil
	}
	if p.request.Purpose != spec.Trial {
		p.record.NoteSettled(f.Request)
	}
	p.preparations.notePreparations()
	p.migrations.find()
	p.migrations.overrule()
	if p.restores.exchangesData() {
		p.ops.isProvisional = true
		return p.plan(), nil
	}
	p.stops.mayStop = p.request.goesBack() && !isLast
	p.upgrades.doubtFailedImages()
	p.resolve()
	p.donors.findReturning()
	p.stops.mayStop = false
	p.check()
	p.checkOverrides()
	if !p.request.Preview && p.settle() {
		p.ops.isProvisional = true
		return p.plan(), nil
	}
	p.noteTrial()
	p.noteSuccessions()
	p.sharing.noteClaims()
	p.disks.noteDisks()
	p.files.noteCeded()
	p.donors.noteDonors()
	p.removal.removeUnwanted()
	if len(p.request.Services) == 0 {
		p.removal.takeDown()
	} else {
		p.updates.bringUp()
	}
	p.transactions.surround()
	p.transactions.showObstacles(p.steps.shown)
	if p.undoesTrial && !p.ops.isProvisional {
		p.record.Trial.Reverted = true
	}
	p.report.problems = slices.Compact(p.report.problems)
	return p.plan(), nil
}

// resumeOnly is the plan for state that cannot be read. That stops every change, but a boot starts the containers
// that have run before.
func (p *planner) resumeOnly() (Plan, error) {
	if p.request.Purpose != spec.Boot {
		return Plan{}, p.facts.Unreadable
	}
	for _, s := range p.request.inOrder() {
		if s.Lock == nil && !s.Completes && !p.facts.Hold.Has(s.Name) {
			p.ops.prepare = append(p.ops.prepare, Resume{p.containers.remaining.Of(s.Name).Where(hasStarted)})
		}
	}
	p.ops.postponed = p.facts.Unreadable
	return p.plan(), nil
}

func hasStarted(c *state.Container) bool { return c.HasStarted }

// resolve decides which mounts and which image each service gets.
func (p *planner) resolve() {
	p.request.spendConsents()
	changed := state.Without(p.request.Services, func(s spec.Service) bool { return !p.request.changes(s) })
	p.request.onlyRescales = len(changed) > 0 && len(state.Without(changed, p.request.rescales)) == 0
	p.adoption.adopt()
	for i, s := range p.request.Services {
		p.request.Services[i] = WithAdopted(p.facts.Request, *p.record, s)
	}
	requested := slices.Clone(p.request.Services)
	for i, s := range p.request.Services {
		s = p.losses.guardData(s)
		s = p.upgrades.guardImage(s)
		p.request.Services[i] = p.upgrades.keepImageName(s)
	}
	p.sharing.followWriters(requested)
}

// check finds what would fail, BEFORE anything is stopped.
func (p *planner) check() {
	for _, s := range p.request.Services {
		if !p.request.checks(s) {
			continue
		}
		p.files.check(s)
		p.losses.checkTargets(s)
		p.upgrades.checkOutdatedVolumes(s)
		p.postgres.check(s)
		p.checkRedis(s)
		p.sharing.checkWriters(s)
		p.sharing.checkReplicas(s)
		p.requirements.check(s)
	}
	if p.request.Purpose == spec.Trial {
		p.sharing.checkReaders()
	}
	for _, name := range slices.Sorted(maps.Keys(p.request.Leaving)) {
		p.sharing.checkLeaving(name, p.request.Leaving[name])
		checkContainerData(p.facts, p.report, name, p.request.Leaving[name])
	}
}

// settle plans what has to end before the rest can be decided, and reports whether there is any such thing.
func (p *planner) settle() bool {
	if p.request.Purpose == spec.Trial && len(p.migrations.running) > 0 {
		*p.record = p.facts.Record.Clone() // the consents have no effect yet
		p.ops.prepare = []Operation{AwaitMigration{Container: p.migrations.running[0]}}
		return true
	}
	for _, s := range p.request.Services {
		for _, h := range p.containers.remaining.Handovers(s) {
			if !slices.Contains(p.migrations.running, h.New) {
				p.ops.prepare = append(p.ops.prepare, endOf(h))
			}
		}
	}
	if len(p.stops.unsettled) > 0 {
		p.ops.prepare = append(p.ops.prepare, Stop{p.stops.unsettled})
	}
	p.donors.reinstate()
	return len(p.ops.prepare) > 0
}

// endOf finishes or undoes a handover that a crash has interrupted.
func endOf(h state.Handover) Operation {
	mayHaveTraffic := h.New.Condition == condition.Healthy && h.New.IsListening // the old container may be in the middle of its stop
	if h.Old == nil || mayHaveTraffic {
		return Promote{h}
	}
	return Remove{state.Containers{h.New}}
}

// noteTrial records what worked before a trial. That outlasts a crash, and the turns that lead to one document.
func (p *planner) noteTrial() {
	last := p.record.Trial
	next := state.TrialRecord{Document: p.request.Document, Partial: p.request.Partial, Began: p.facts.Now, Healthy: health.Working(p.facts.Status)}
	for _, s := range p.facts.Services {
		next.Assignment += s.DefinitionID + " "
		next.MayChangeData = next.MayChangeData || s.Limits.MayChangeData // on another node
	}
	isAnother := last.Document != next.Document || last.Assignment != next.Assignment
	p.undoesTrial = p.request.Purpose == spec.Revert && isAnother && !last.Reverted
	if p.undoesTrial {
		p.report.notes, p.worked = append(p.report.notes, last.Traces...), last.Healthy
		p.preparations.noteUnfinished()
	}
	if p.request.goesBack() {
		p.adoption.forgetAdoptions()
	}
	if p.request.Purpose != spec.Trial {
		return
	}
	isNextTurn := last.Partial || last.Assignment == next.Assignment
	if last.Document == p.request.Document && !last.Reverted && isNextTurn {
		next.Healthy, next.MayMigrate, next.Traces = last.Healthy, slices.Clip(last.MayMigrate), last.Traces
		next.Donors, next.NewWriters = last.Donors, slices.Clip(last.NewWriters)
		next.Successions = last.Successions
		next.Crashes, next.Doubts = last.Crashes, last.Doubts
		next.Answered, next.Served, next.HasVisited = last.Answered, last.Served, last.HasVisited
		next.MayChangeData = next.MayChangeData || last.MayChangeData
		if !last.Began.IsZero() {
			next.Began = last.Began
		}
	}
	p.record.Trial = next
}
