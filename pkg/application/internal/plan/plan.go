// Package plan decides what a node does to a project. It is a pure function of the facts that package observe has
// collected: it does no I/O, has no clock, and leaves its arguments as they are.
//
// Every plan keeps these invariants. A trial that would break one is refused, unless it has a consent. Any other
// plan has nobody to ask, so it departs from the request, and says so in its notes.
//
//   - A service starts with all that it has written (losses.go, files.go).
//   - No image starts unasked on data that a later one has written (upgrades.go).
//   - No Postgres starts on the data of another major version (postgres.go).
//   - Data gets no writer from another project, and a reader stays with its writer (sharing.go).
//   - A migration is not cut short, and neither is what it works on (migrations.go).
//   - A first start on empty data is not cut short unnoticed (preparations.go).
//   - A held service does not start, and data is copied or replaced only at rest (transfers.go).
//   - Restored data comes and goes with its revision (restores.go).
//
// See "A change on one node" in docs/architecture.md.
package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/application/internal/judge"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

type planner struct {
	Plan
	facts *state.Facts
	// containers are the group's, without those that Prepare removes.
	containers state.Containers
	migrating  state.Containers
	// unsettled are the containers that must stop before it is known what they have written.
	unsettled            state.Containers
	mayStop, undoesTrial bool
	onlyRescales         bool // all the services that the request changes
	keptNetworks         []state.Network
	returning            []state.Donor
}

func newPlanner(f *state.Facts) *planner {
	p := &planner{Plan: Plan{Request: f.Request, Record: f.Record.Clone()}, facts: f, containers: f.Containers}
	p.Services = slices.Clone(f.Services)
	return p
}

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
	if p.Purpose != spec.Trial {
		p.Record.NoteSettled(f.Request)
	}
	p.notePreparations()
	p.findMigrations()
	p.overruleMigrations()
	if p.exchangesData() {
		p.IsProvisional = true
		return p.Plan, nil
	}
	p.mayStop = p.goesBack() && !isLast
	p.doubtFailedImages()
	p.resolve()
	p.findReturning()
	p.mayStop = false
	p.check()
	p.checkOverrides()
	if !p.Preview && p.settle() {
		p.IsProvisional = true
		return p.Plan, nil
	}
	p.noteTrial()
	p.noteClaims()
	p.noteDisks()
	p.noteDonors()
	p.removeUnwanted()
	if len(p.Services) == 0 {
		p.takeDown()
	} else {
		p.bringUp()
	}
	if p.undoesTrial && !p.IsProvisional {
		p.Record.Trial.Reverted = true
	}
	p.Problems = slices.Compact(p.Problems)
	return p.Plan, nil
}

func (p *planner) goesBack() bool { return p.Purpose == spec.Revert || p.Purpose == spec.Boot }

// changes reports whether an operator has asked for this definition of a service, and waits for the result.
func (p *planner) changes(s spec.Service) bool { return p.Purpose == spec.Trial && s.Changed }

// rescales reports whether a trial only stops or starts a service, or changes the number of its containers. That does
// not ask for the image and the mounts of its definition, so it keeps those of a failed revision.
func (p *planner) rescales(s spec.Service) bool {
	settled, isKnown := p.Record.Settled[s.Name]
	isAsSettled := isKnown && settled.Digest != "" && settled.Digest == s.Digest && settled.Is(s.Image)
	return p.changes(s) && isAsSettled && settled.Replicas != s.Replicas && s.Consent == project.Consent{}
}

// checks reports whether a service's problems are reported. A preview also has those that it has already, unless
// they would only stand in the way of another service's stop or start.
func (p *planner) checks(s spec.Service) bool {
	return p.changes(s) || p.Preview && !p.onlyRescales
}

func (p *planner) refusef(service, format string, args ...any) {
	p.Problems = append(p.Problems, project.Problem{Service: service, Text: fmt.Sprintf(format, args...), Fatal: true})
}

func (p *planner) warnf(service, format string, args ...any) {
	p.Problems = append(p.Problems, project.Problem{Service: service, Text: fmt.Sprintf(format, args...)})
}

func (p *planner) notef(service, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if note := "service " + service + " " + text; !slices.Contains(p.Notes, note) {
		p.Notes = append(p.Notes, note)
		p.warnf(service, "%s", text)
	}
}

// resumeOnly is the plan for state that cannot be read. That stops every change, but a boot starts the containers
// that have run before.
func (p *planner) resumeOnly() (Plan, error) {
	if p.Purpose != spec.Boot {
		return Plan{}, p.facts.Unreadable
	}
	for _, s := range p.inOrder() {
		if s.Lock == nil && !s.Completes && !p.facts.Hold.Has(s.Name) {
			p.Prepare = append(p.Prepare, Resume{p.containers.Of(s.Name).Where(hasStarted)})
		}
	}
	p.Postponed = p.facts.Unreadable
	return p.Plan, nil
}

func hasStarted(c *state.Container) bool { return c.HasStarted }

// resolve decides which mounts and which image each service gets.
func (p *planner) resolve() {
	p.spendConsents()
	changed := state.Without(p.Services, func(s spec.Service) bool { return !p.changes(s) })
	p.onlyRescales = len(changed) > 0 && len(state.Without(changed, p.rescales)) == 0
	p.adopt()
	for i, s := range p.Services {
		p.Services[i] = WithAdopted(p.facts.Request, p.Record, s)
	}
	requested := slices.Clone(p.Services)
	for i, s := range p.Services {
		s = p.guardData(s)
		s = p.guardImage(s)
		p.Services[i] = p.keepImageName(s)
	}
	p.followWriters(requested)
}

// check finds what would fail, BEFORE anything is stopped.
func (p *planner) check() {
	for _, s := range p.Services {
		if !p.checks(s) {
			continue
		}
		p.checkFiles(s)
		p.checkTargets(s)
		p.checkOutdatedVolumes(s)
		p.checkPostgres(s)
		p.checkWriters(s)
		p.checkReplicas(s)
		p.checkRequirements(s)
	}
	if p.Purpose == spec.Trial {
		p.checkReaders()
	}
	for _, name := range slices.Sorted(maps.Keys(p.Leaving)) {
		p.checkLeaving(name, p.Leaving[name])
	}
}

// settle plans what has to end before the rest can be decided, and reports whether there is any such thing.
func (p *planner) settle() bool {
	if p.Purpose == spec.Trial && len(p.migrating) > 0 {
		p.Record = p.facts.Record.Clone() // the consents have no effect yet
		p.Prepare = []Operation{AwaitMigration{Container: p.migrating[0]}}
		return true
	}
	for _, s := range p.Services {
		for _, h := range p.containers.Handovers(s) {
			if !slices.Contains(p.migrating, h.New) {
				p.Prepare = append(p.Prepare, endOf(h))
			}
		}
	}
	if len(p.unsettled) > 0 {
		p.Prepare = append(p.Prepare, Stop{p.unsettled})
	}
	p.reinstate()
	return len(p.Prepare) > 0
}

// endOf finishes or undoes a handover that a crash has interrupted.
func endOf(h state.Handover) Operation {
	mayHaveTraffic := h.New.Condition == condition.Healthy && h.New.IsListening // the old one may be in the middle of its stop
	if h.Old == nil || mayHaveTraffic {
		return Promote{h}
	}
	return Remove{state.Containers{h.New}}
}

// awaitsStop has some containers stopped, and reports whether it could. Many programs save their data when they exit.
func (p *planner) awaitsStop(writers state.Containers) bool {
	if !p.mayStop || slices.ContainsFunc(writers, func(c *state.Container) bool { return p.isProtected(c.Service) }) {
		return false
	}
	p.unsettled = append(p.unsettled, writers.Where(func(c *state.Container) bool { return !slices.Contains(p.unsettled, c) })...)
	return true
}

// active returns the containers of a service that can write, with its one-off containers first.
func (p *planner) active(service string) state.Containers {
	return append(p.oneOffs(service), p.containers.Of(service).Active()...)
}

func (p *planner) oneOffs(service string) state.Containers {
	return p.facts.Others.Of(service).Active().Where(p.isOwn)
}

func (p *planner) isOwn(c *state.Container) bool { return c.Group == p.facts.Local.Group }

// spendConsents ends a consent when the node goes on to another document. It comes again with a
// revert, with new labels, and from a nodectl of release 0.4.0, which copies it into later revisions.
func (p *planner) spendConsents() {
	if p.Preview {
		return
	}
	seen := p.Record.Consents
	if seen.Document != p.Document {
		seen = state.Consents{Document: p.Document, Spent: slices.Concat(seen.Spent, seen.Open)}
	}
	for i, s := range p.Services {
		switch revision := s.Consent.Revision; {
		case p.Purpose != spec.Trial, revision == 0, slices.Contains(seen.Spent, revision):
			p.Services[i].Consent = project.Consent{}
		case !slices.Contains(seen.Open, revision):
			seen.Open = append(slices.Clone(seen.Open), revision)
		}
	}
	if len(seen.Open)+len(seen.Spent) > 0 && len(p.Services) > 0 {
		p.Record.Consents = seen
	}
}

// noteTrial records what worked before a trial. That outlasts a crash, and the turns that lead to one document.
func (p *planner) noteTrial() {
	last := p.Record.Trial
	next := state.Trial{Document: p.Document, Partial: p.Partial, Began: p.facts.Now, Healthy: judge.Working(p.facts.Status)}
	for _, s := range p.facts.Services {
		next.Assignment += s.Part + " "
		next.MayChangeData = next.MayChangeData || s.Limits.MayChangeData // on another node
	}
	isAnother := last.Document != next.Document || last.Assignment != next.Assignment
	p.undoesTrial = p.Purpose == spec.Revert && isAnother && !last.Reverted
	if p.undoesTrial {
		p.Notes, p.Worked = append(p.Notes, last.Traces...), last.Healthy
		p.noteUnfinished()
	}
	if p.goesBack() {
		p.forgetAdoptions()
	}
	if p.Purpose != spec.Trial {
		return
	}
	isNextTurn := last.Partial || last.Assignment == next.Assignment
	if last.Document == p.Document && !last.Reverted && isNextTurn {
		next.Healthy, next.MayMigrate, next.Traces = last.Healthy, slices.Clip(last.MayMigrate), last.Traces
		next.Donors, next.NewWriters = last.Donors, slices.Clip(last.NewWriters)
		next.Crashes = last.Crashes
		next.Answered, next.HasVisited = last.Answered, last.HasVisited
		next.MayChangeData = next.MayChangeData || last.MayChangeData
		if !last.Began.IsZero() {
			next.Began = last.Began
		}
	}
	p.Record.Trial = next
}
