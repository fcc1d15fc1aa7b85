package decide

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An irreversibleGuard finds the updates that cannot be undone, and puts them last.
type irreversibleGuard struct {
	facts        *state.Facts
	record       *state.Record
	request      *request
	report       *report
	containers   *containerView
	ops          *operationList
	places       *placeFinder
	upgrades     *upgradeGuard
	preparations *preparationGuard
}

func (g *irreversibleGuard) mark(u *Update) {
	if g.upgrades.isProxy() {
		return
	}
	s := u.Service
	converted, ran := "", g.record.Runs[s.Name].Images
	for _, place := range g.places.of(s) {
		h, found := g.upgrades.historyOf(s, place)
		isWritten := g.facts.Written[place.Location]
		if place.ReadOnly || s.Once || g.hasStartedOn(s, place, h) || !found && !isWritten {
			continue
		}
		u.ChangesWriter = true
		isUpgrade := found || g.followsAnotherImage(s, place) // restored data has no history
		maySaveAtExit := len(g.facts.Containers.Of(h.Service).Active()) > 0
		if isUpgrade && (isWritten || maySaveAtExit) {
			converted = place.String()
		}
	}
	if !g.request.changes(s) {
		return
	}
	g.preparations.planFirstStart(u)
	if u.Step.Action == project.Keep {
		return
	}
	if u.ChangesWriter {
		g.record.Trial.NewWriters = append(g.record.Trial.NewWriters, s.Name)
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
	// A service without data of its own may migrate a database's data.
	hasNewImage := !slices.ContainsFunc(g.containers.remaining.Of(s.Name), func(c *state.Container) bool { return c.Image.Is(s.Image) })
	mayUseData := len(s.Dependencies) > 0 || slices.ContainsFunc(g.request.Services, func(other spec.Service) bool { return len(other.Data) > 0 })
	isUpgraded := len(ran) > 0 && !ran[len(ran)-1].Is(s.Image)
	last := g.record.Runs[s.Name]
	isResumed := g.facts.Now.Before(last.MigratesUntil) && last.Preparation.Kind != state.Initialising // a crash may have come between the record and the start
	u.Migrates = u.Step.Irreversible != "" || isResumed || isUpgraded && len(s.Dependencies) > 0
	if s.Once || hasNewImage || s.Consent.Arriving { // also without data of its own, because a database may be anywhere
		g.record.Trial.MayChangeData = true
	}
	if len(s.Data) > 0 || u.ChangesWriter || hasNewImage && mayUseData {
		g.record.Trial.MayMigrate = append(g.record.Trial.MayMigrate, s.Name)
	}
}

// hasStartedOn reports whether a service's image is the last on a place. A history comes BEFORE its start, which may have failed.
func (g *irreversibleGuard) hasStartedOn(s spec.Service, place spec.MountedPlace, h state.History) bool {
	isAsFound := h.IsUnproven && h.IsUntouched(g.facts.Stamps[place.Location]) && !h.Fits(s.Image)
	return h.Image.Is(s.Image) && (!isAsFound || len(g.containers.activeOf(h.Service)) > 0)
}

// followsAnotherImage reports whether a service has last run another image, also under the name with which it had a place.
func (g *irreversibleGuard) followsAnotherImage(s spec.Service, place spec.MountedPlace) bool {
	for name, run := range g.record.Runs {
		isItself := name == s.Name || !g.request.Includes(name) && !run.IsMigration && g.record.Data[name].Has(place.Location)
		if isItself && len(run.Images) > 0 && !run.Images[len(run.Images)-1].Is(s.Image) {
			return true
		}
	}
	return false
}

// checkAgreement refuses a step that the node has come to need since its plan was shown.
func (g *irreversibleGuard) checkAgreement(u Update) {
	isTakenBack := g.request.Transaction() != project.Transaction{}
	if u.Step.Irreversible != "" && u.Service.Limits.MustBeReversible && !isTakenBack {
		g.report.refusef(u.Service.Name, "would take a step that cannot be undone, and that was not in the plan: %s; run the command again for the present plan", u.Step.Irreversible)
	}
}

// putLast makes the irreversible updates wait for the updates that can fail harmlessly, and returns rehearsals for the rest.
// An update that waits for health does not go first: without saying so, it may need what an irreversible update brings.
func (g *irreversibleGuard) putLast() (rehearsals []Operation) {
	if isTrying(g.record) || !slices.ContainsFunc(g.ops.updates, func(u Update) bool { return u.Step.Irreversible != "" }) {
		return nil
	}
	var first, last []Update
	var harmless, watched []string
	for _, u := range g.ops.updates {
		followsOthers := slices.ContainsFunc(u.After, func(name string) bool { return !slices.Contains(harmless, name) })
		waitsForHealth := len(u.Awaits) > 0 || u.Order != spec.AtOnce
		if u.Step.Irreversible != "" || followsOthers || waitsForHealth || g.takesPortOfAnother(u.Service) {
			last = append(last, u)
			continue
		}
		first, harmless = append(first, u), append(harmless, u.Service.Name)
		if g.request.changes(u.Service) && u.Step.Action == project.Replace {
			watched = append(watched, u.Service.Name)
		}
	}
	for i, u := range last {
		if u.Step.Irreversible != "" {
			last[i].After, last[i].Watches = append(u.After, harmless...), watched
		}
		if g.request.changes(u.Service) && u.Service.Replicas > 0 {
			rehearsals = append(rehearsals, Rehearse{u.Service})
		}
	}
	g.ops.updates = append(first, last...)
	return rehearsals
}

func (g *irreversibleGuard) takesPortOfAnother(s spec.Service) bool {
	holders := g.containers.holdersOf(s.Ports)
	return slices.ContainsFunc(s.Ports, func(port spec.Port) bool {
		holder := holders[port]
		return holder != nil && holder.Service != s.Name
	})
}
