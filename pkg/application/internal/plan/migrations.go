package plan

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/application/internal/judge"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file orders the steps that cannot be undone, and protects those that are under way.

func (p *planner) markIrreversible(u *Update) {
	if p.isProxy() {
		return
	}
	s := u.Service
	converted, ran := "", p.Record.Runs[s.Name].Images
	for _, place := range p.placesOf(s) {
		h, found := p.historyOf(s, place)
		isWritten := p.facts.Written[place.Location]
		if place.ReadOnly || s.Once || p.hasStartedOn(s, place, h) || !found && !isWritten {
			continue
		}
		u.ChangesWriter = true
		isUpgrade := found || p.followsAnotherImage(s, place) // restored data has no history
		maySaveAtExit := len(p.facts.Containers.Of(h.Service).Active()) > 0
		if isUpgrade && (isWritten || maySaveAtExit) {
			converted = place.String()
		}
	}
	if !p.changes(s) {
		return
	}
	p.planFirstStart(u)
	if u.Step.Action == project.Keep {
		return
	}
	if u.ChangesWriter {
		p.Record.Trial.NewWriters = append(p.Record.Trial.NewWriters, s.Name)
	}
	switch {
	case s.Once:
		u.Step.Irreversible = "no revert takes back what it does"
		u.Trace = "the migration " + s.Name
		if s.HasPreStart() {
			u.Trace += " or its pre_start hook"
		}
		u.Trace += " has started, and what it did stays; deploy a corrected revision, or restore a backup"
	case converted != "":
		u.Step.Irreversible = "another image starts on " + converted + ", and may convert it"
		u.Prepares = state.Converting
	}
	// A service without data of its own may migrate that of a database.
	hasNewImage := !slices.ContainsFunc(p.containers.Of(s.Name), func(c *state.Container) bool { return c.Image.Is(s.Image) })
	mayUseData := len(s.Dependencies) > 0 || slices.ContainsFunc(p.Services, func(other spec.Service) bool { return len(other.Data) > 0 })
	isUpgraded := len(ran) > 0 && !ran[len(ran)-1].Is(s.Image)
	last := p.Record.Runs[s.Name]
	isResumed := p.facts.Now.Before(last.MigratesUntil) && last.Preparation.Kind != state.Initialising // a crash may have come between the record and the start
	u.Migrates = u.Step.Irreversible != "" || isResumed || isUpgraded && len(s.Dependencies) > 0
	if s.Once || hasNewImage || s.Consent.Arriving { // also without data of its own, because a database may be anywhere
		p.Record.Trial.MayChangeData = true
	}
	if len(s.Data) > 0 || u.ChangesWriter || hasNewImage && mayUseData {
		p.Record.Trial.MayMigrate = append(p.Record.Trial.MayMigrate, s.Name)
	}
}

// hasStartedOn reports whether a service's image is the last on a place. A history comes BEFORE its start, which may have failed.
func (p *planner) hasStartedOn(s spec.Service, place spec.Place, h state.History) bool {
	isAsFound := h.IsUnproven && h.IsUntouched(p.facts.Stamps[place.Location]) && !h.Fits(s.Image)
	return h.Image.Is(s.Image) && (!isAsFound || len(p.active(h.Service)) > 0)
}

// followsAnotherImage reports whether a service has last run another image, also under the name with which it had a place.
func (p *planner) followsAnotherImage(s spec.Service, place spec.Place) bool {
	for name, run := range p.Record.Runs {
		isItself := name == s.Name || !p.Includes(name) && !run.IsMigration && p.Record.Data[name].Has(place.Location)
		if isItself && len(run.Images) > 0 && !run.Images[len(run.Images)-1].Is(s.Image) {
			return true
		}
	}
	return false
}

// checkAgreement refuses a step that the node has come to need since its plan was shown.
func (p *planner) checkAgreement(u Update) {
	if u.Step.Irreversible != "" && u.Service.Limits.MustBeReversible {
		p.refusef(u.Service.Name, "would take a step that cannot be undone, and that was not in the plan: %s; run the command again for the present plan", u.Step.Irreversible)
	}
}

// putIrreversibleLast makes the irreversible updates wait for those that can fail harmlessly, and returns rehearsals for the rest.
// An update that waits for health does not go first: without saying so, it may need what an irreversible one brings.
func (p *planner) putIrreversibleLast() (rehearsals []Operation) {
	if !slices.ContainsFunc(p.Updates, func(u Update) bool { return u.Step.Irreversible != "" }) {
		return nil
	}
	var first, last []Update
	var harmless, watched []string
	for _, u := range p.Updates {
		followsOthers := slices.ContainsFunc(u.After, func(name string) bool { return !slices.Contains(harmless, name) })
		waitsForHealth := len(u.Awaits) > 0 || u.Order != spec.AtOnce
		if u.Step.Irreversible != "" || followsOthers || waitsForHealth || p.takesPortOfAnother(u.Service) {
			last = append(last, u)
			continue
		}
		first, harmless = append(first, u), append(harmless, u.Service.Name)
		if p.changes(u.Service) && u.Step.Action == project.Replace {
			watched = append(watched, u.Service.Name)
		}
	}
	for i, u := range last {
		if u.Step.Irreversible != "" {
			last[i].After, last[i].Watches = append(u.After, harmless...), watched
		}
		if p.changes(u.Service) && u.Service.Replicas > 0 {
			rehearsals = append(rehearsals, Rehearse{u.Service})
		}
	}
	p.Updates = append(first, last...)
	return rehearsals
}

func (p *planner) takesPortOfAnother(s spec.Service) bool {
	return slices.ContainsFunc(s.Ports, func(port spec.Port) bool {
		holder := p.holderOf(port)
		return holder != nil && holder.Service != s.Name
	})
}

// noteFailure comes BEFORE a migration's containers are removed. Without any, it would pass for completed.
func (p *planner) noteFailure(migration string) {
	run := p.Record.Runs[migration]
	run.HasFailed = run.HasFailed || judge.Completed(p.facts.Status, migration).Final
	p.Record.Runs[migration] = run
}

// findMigrations finds the containers that must not be stopped, which includes those in a first import.
func (p *planner) findMigrations() {
	p.migrating = p.containers.Where(func(c *state.Container) bool { return p.isMigrating(c) || p.isInitialising(c) })
}

func (p *planner) isMigrating(c *state.Container) bool {
	return judge.IsMigrating(c, p.Record.Runs[c.Service], p.facts.Now)
}

// overruleMigrations lets an operator's change or removal go on beside a long first start. A preview waits for nothing.
func (p *planner) overruleMigrations() {
	isRemoval := p.Purpose == spec.Repair && p.Document == ""
	if p.Purpose == spec.Trial || isRemoval {
		p.migrating = p.migrating.Where(p.isMigrating)
	}
	if !p.Preview {
		return
	}
	for _, c := range p.migrating {
		p.warnf(c.Service, stillMigrating+", and the change waits for that")
	}
	p.migrating = nil
}

// isProtected reports whether a service migrates, or runs with data that a migration may be working on.
func (p *planner) isProtected(service string) bool { return p.protector(service) != nil }

// protector returns the migrating container for whose sake a service must keep running, or nil.
func (p *planner) protector(service string) *state.Container {
	if len(p.containers.Of(service).Active()) == 0 {
		return nil
	}
	hasData := len(p.facts.Record.Data[service].Places) > 0
	for _, c := range p.migrating {
		run := p.Record.Runs[c.Service]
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

func (p *planner) postpone() { p.Postponed = StillMigrating(p.migrating[0]) }

// outlastsMigrations reports whether one runs, so that nothing may be tidied up. A revert then waits for as long as
// the migration's own trial would have, so that the next revision starts it on no other node. It never ends one.
func (p *planner) outlastsMigrations() bool {
	if len(p.migrating) == 0 || p.Purpose != spec.Revert {
		return len(p.migrating) > 0
	}
	for _, c := range p.migrating {
		if until := p.Record.Runs[c.Service].MigratesUntil; p.facts.Now.Before(until) {
			p.Finish = append(p.Finish, AwaitMigration{c, until})
			p.IsProvisional = true
		}
	}
	if p.Postponed == nil {
		p.Notes = append(p.Notes, StillMigrating(p.migrating[0]).Error())
	}
	return true
}
