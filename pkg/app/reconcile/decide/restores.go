package decide

import (
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A restorePlanner ties restored data to its revision: the trial swaps it in, and the revert swaps it out again. So neither
// revision ever starts on the other's data, whatever happens to the command. See docs/adr/0153-restores.md.
type restorePlanner struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	report     *report
	containers *containerView
	ops        *operationList
	holds      *holdPlanner
	comparison *comparer
	migrations *migrationGuard
}

// Stage records restores, by service, whose data lies beside its places. It stops nothing.
func Stage(f *state.Facts, restores map[string]state.Restore) (Plan, error) {
	p, err := forTransfer(f, exchanged(restores), false)
	if err != nil {
		return Plan{}, err
	}
	for name, r := range restores {
		r.Phase = state.Staged
		p.record.Restores[name] = r.After(p.record.Restores[name])
	}
	p.request.Purpose = spec.Trial // so that it fails if the record cannot be stored
	return p.plan(), nil
}

// Unstage is Release for the end of an operation, whose staged data is then deleted.
func Unstage(f *state.Facts) (Plan, error) {
	p, err := Release(f)
	for name, r := range p.Record.Restores {
		if r.Phase == state.Staged { // the journal overrules this if the swap has begun
			r.Phase = state.Cancelled
			p.Record.Restores[name] = r
			p.Purpose = spec.Trial // as in Stage
		}
	}
	return p, err
}

// Keep makes the installed restores final. Otherwise only the node's next trial does.
func Keep(f *state.Facts) (Plan, error) {
	p := newPlanner(f)
	for name, r := range p.record.Restores {
		if r.Phase == state.Installed {
			p.record.KeepRestore(name)
		}
	}
	return p.plan(), nil
}

// Undo returns the restore that brings back the data that a revision's restore has displaced. If that data is in use, the
// result has no exchanges.
// asideOf names a place for the data that it displaces in turn.
func Undo(f *state.Facts, service string, revision int, asideOf func(path string) string) (undo state.Restore, err error) {
	last := f.Record.Restores[service]
	done := last.Of(revision)
	switch {
	case last.Revision == revision && last.Phase == state.Cancelled:
		return undo, nil
	case done == nil:
		const format = "revision %d has displaced no data of service %s that this node has a record of"
		return undo, fmt.Errorf(format, revision, service)
	}
	undo.Brings = done.Displaced
	for _, e := range done.Exchanges {
		e.Staged, e.Rejected, e.Aside = e.Aside, e.Aside, asideOf(e.Path)
		undo.Exchanges = append(undo.Exchanges, e)
	}
	return undo, nil
}

func exchanged(restores map[string]state.Restore) (places []spec.MountedPlace) {
	for _, r := range restores {
		for _, e := range r.Exchanges {
			place := e.Arrival.Place
			place.Path, place.Location = e.Path, e.Arrival.Location
			places = append(places, place)
		}
	}
	return places
}

// exchangesData plans the swaps that must come before all else, and reports whether there are any.
func (p *restorePlanner) exchangesData() bool {
	if p.request.Preview || len(p.record.Restores) == 0 {
		return false
	}
	if p.facts.Journal.IsOfTurn { // a crash has interrupted them
		p.holds.evict(p.facts.Hold)
		p.holds.release(p.facts.Journal, p.facts.Hold)
		return true
	}
	journal := p.facts.Journal
	journal.IsOfTurn = true
	opening := journal
	journal.Restores = map[string]state.Restore{}
	for _, name := range slices.Sorted(maps.Keys(p.record.Restores)) {
		p.advanceRestore(name, &journal)
	}
	if len(journal.Restores) == 0 {
		return false
	}
	hold := project.Hold{Services: slices.Sorted(maps.Keys(journal.Restores))}
	for _, u := range usersOf(p.containers.remaining, exchanged(journal.Restores)) {
		hold.Services = append(hold.Services, u.Service)
	}
	for _, s := range p.request.Services { // the other revision's clients must not reach the data either
		if !s.Once && !p.comparison.isCurrent(s) {
			hold.Services = append(hold.Services, s.Name)
		}
	}
	p.ops.prepare = []Operation{SetJournal{opening}} // without a journal, nobody would end the hold after a crash
	p.holds.evict(hold)
	for _, u := range usersOf(p.facts.Others.Active(), exchanged(journal.Restores)) {
		switch {
		case p.request.Purpose == spec.Trial:
			p.report.refusef(hold.Services[0], "cannot be restored: %v", u.inTheWay())
		case p.containers.isOwn(u.Container):
			p.ops.prepare = append(p.ops.prepare, Stop{state.Containers{u.Container}})
		}
	}
	p.ops.prepare = append(p.ops.prepare, SetJournal{journal})
	p.holds.release(journal, hold)
	return true
}

// advanceRestore adds to a journal what the request means for the last restore of a service.
func (p *restorePlanner) advanceRestore(name string, journal *state.OperationJournal) {
	r := p.record.Restores[name]
	isItsTurn := p.request.isTurnOf(name, r)
	isReverted := p.request.goesBack() && slices.Contains(r.Reverts, p.request.Document)
	switch {
	case r.Phase == state.Staged && isItsTurn && len(p.migrations.running) == 0:
		r.Phase, r.Displaced = state.Installed, p.record.ProvenanceOf(name, r)
		for _, e := range r.Exchanges {
			e.Arrival.Revision = r.Revision
			journal.Swaps, journal.Arrivals = append(journal.Swaps, e.Swap), append(journal.Arrivals, e.Arrival)
		}
		journal.Restores[name] = r
	case r.Phase == state.Installed && isReverted && len(r.Exchanges) == 0:
		r.Phase = state.Cancelled
		p.record.Restores[name] = r
	case r.Phase == state.Installed && isReverted:
		r.Phase = state.Cancelled
		for _, e := range r.Exchanges {
			journal.Swaps = append(journal.Swaps, state.Swap{Staged: e.Aside, Path: e.Path, Aside: e.Rejected})
		}
		journal.Restores[name] = r
	case r.Phase == state.Installed && p.request.Purpose == spec.Trial && p.request.Document != r.Document:
		p.record.KeepRestore(name)
	case r.Phase == state.Cancelled && isItsTurn && p.request.Purpose == spec.Trial && len(r.Exchanges) > 0:
		p.report.refusef(name, "was not restored, because the restore was interrupted; repeat it")
	}
}

// Revive starts each of the given containers that has exited, as a client may when its database pauses.
func Revive(f *state.Facts, before state.Containers) (Plan, error) {
	p := newPlanner(f)
	for _, c := range slices.Backward(p.containers.remaining) {
		if before.Find(c.ID) != nil && !c.IsActive {
			p.ops.prepare = append(p.ops.prepare, Resume{state.Containers{c}})
		}
	}
	return p.plan(), nil
}

// Vacate is Pause for work INSIDE some data. It also holds the services that could write there but do not run now.
func Vacate(f *state.Facts, places []spec.MountedPlace) (Plan, error) {
	var idle []string
	for _, s := range f.Services {
		for _, m := range s.Mounts {
			if !m.ReadOnly && slices.ContainsFunc(places, func(place spec.MountedPlace) bool { return reaches(m.MountedPlace, place) }) {
				idle = append(idle, s.Name)
			}
		}
	}
	return pause(f, places, project.Hold{Services: idle})
}
