package decide

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file plans a node's side of moves, backups and restores. Package session copies the bytes between these plans.

// ErrHeld completes the sentence "service NAME ...".
var ErrHeld = errors.New("is stopped while its data is copied")

// A BusyError is about a job or a migration that uses the data. It ends by itself, so the plan can be tried again.
type BusyError struct{ error }

// A user is a container that has some data mounted, or is in the network namespace of a container that writes to the data.
type user struct {
	*state.Container
	place           spec.MountedPlace
	writes, isGuest bool
}

// usersOf returns the oldest user first.
func usersOf(containers state.Containers, places []spec.MountedPlace) (users []user) {
	for _, c := range slices.Backward(containers) { // a guest is younger than its host
		u := user{Container: c}
		for _, m := range c.Mounts {
			at := slices.IndexFunc(places, func(place spec.MountedPlace) bool { return reaches(m, place) })
			if at >= 0 && !u.writes {
				u.place, u.writes = places[at], !m.ReadOnly
			}
		}
		u.isGuest = slices.ContainsFunc(users, func(host user) bool { return host.writes && c.NetworkMode == "container:"+host.ID })
		if u.place.Path != "" || u.isGuest {
			users = append(users, u)
		}
	}
	return users
}

func reaches(m, place spec.MountedPlace) bool {
	writesAround := !m.ReadOnly && !m.IsSystem && place.Volume == "" && spec.IsBelow(m.Path, place.Path)
	sameVolume := m.Volume != "" && m.Volume == place.Volume
	return spec.IsBelow(place.Path, m.Path) || writesAround || sameVolume
}

func (u user) inTheWay() error {
	return fmt.Errorf("the container %s also uses %s; stop it, or wait until it has ended", u.Name, u.place)
}

// forTransfer fails unless only the group's services use some data. With withReaders, other projects may read it.
func forTransfer(f *state.Facts, places []spec.MountedPlace, withReaders bool) (*planner, error) {
	if err := cmp.Or(f.Hold.Unreadable, f.Unreadable); err != nil {
		return nil, err
	}
	p := newPlanner(f)
	var busy error
	for _, u := range usersOf(f.Others.Active(), places) {
		switch {
		case !u.writes && withReaders, u.place.Path == "":
		case p.containers.isOwn(u.Container):
			busy = BusyError{u.inTheWay()}
		default:
			return nil, u.inTheWay()
		}
	}
	p.migrations.find()
	if len(p.migrations.running) > 0 {
		busy = BusyError{StillMigrating(p.migrations.running[0])}
	}
	return p, busy
}

// Pause stops the containers that write to some data, until Release.
func Pause(f *state.Facts, places []spec.MountedPlace) (Plan, error) {
	return pause(f, places, project.Hold{})
}

func pause(f *state.Facts, places []spec.MountedPlace, hold project.Hold) (Plan, error) {
	p, err := forTransfer(f, places, true)
	if err != nil {
		return Plan{}, err
	}
	var writers state.Containers
	journal := f.Journal
	for _, u := range usersOf(f.Containers, places) {
		if u.writes && u.Condition == condition.Paused { // it would come back running
			return Plan{}, fmt.Errorf("the container %s is paused, and cannot save its data; resume it with 'docker unpause'", u.Name)
		}
		if u.IsActive && (u.writes || u.isGuest) {
			if !hold.Has(u.Service) {
				hold.Services = append(hold.Services, u.Service)
			}
			journal.Stopped = append(slices.Clip(journal.Stopped), u.ID)
			writers = slices.Insert(writers, 0, u.Container)
		}
	}
	p.ops.prepare = []Operation{SetJournal{journal}, SetHold{hold}, Stop{writers}}
	return p.plan(), nil
}

// Evict holds the requested services for a move of their data. Only noded ends that hold.
func Evict(f *state.Facts, places []spec.MountedPlace, move string) (Plan, error) {
	for _, u := range usersOf(f.Containers.Active(), places) {
		if u.writes && !f.Includes(u.Service) {
			return Plan{}, u.inTheWay()
		}
	}
	hold := project.Hold{Move: move}
	for _, s := range f.Services {
		if writer, place, found := newPlanner(f).upgrades.laterWriter(s); found { // the other node would not know
			return Plan{}, fmt.Errorf("service %s keeps the image %s, which has written to %s; first set a revision with that image", s.Name, writer.Name, place)
		}
		hold.Services = append(hold.Services, s.Name)
	}
	p, err := forTransfer(f, places, false)
	if err != nil {
		return Plan{}, err
	}
	p.ops.prepare = []Operation{SetJournal{f.Journal}} // so that Release follows a crash
	p.holds.evict(hold)
	return p.plan(), nil
}

// A holdPlanner keeps services stopped while their data is copied or replaced.
type holdPlanner struct {
	containers *containerView
	ops        *operationList
}

// evict removes the containers, because a restart policy or an operator could start a container that is only stopped.
func (p *holdPlanner) evict(hold project.Hold) {
	p.ops.prepare = append(p.ops.prepare, SetHold{hold})
	p.ops.remove(p.containers.remaining.Where(func(c *state.Container) bool { return hold.Has(c.Service) }))
}

// Install replaces all of some data or none of it, even after a power cut. The next turn or repair starts the services that use it.
func Install(f *state.Facts, arrivals []state.Arrival, swaps []state.Swap) (Plan, error) {
	var hold project.Hold
	var places []spec.MountedPlace
	for _, a := range arrivals {
		hold.Services, places = append(hold.Services, a.Service), append(places, a.Place)
	}
	p, err := forTransfer(f, places, false)
	if err != nil {
		return Plan{}, err
	}
	if err := p.disks.checkArrivals(); err != nil {
		return Plan{}, err
	}
	for _, a := range arrivals { // BEFORE the arrival that pays it is recorded
		p.record.NoteDebt(a.Service, f.Debts[a.Service])
	}
	hold.Services = append(hold.Services, lists.Map(usersOf(f.Containers, places), func(u user) string { return u.Service })...)
	p.ops.prepare = []Operation{SetJournal{f.Journal}} // without a journal, nobody would end the hold after a crash
	p.holds.evict(hold)
	journal := f.Journal
	journal.Swaps, journal.Arrivals = swaps, arrivals
	p.ops.prepare = append(p.ops.prepare, SetJournal{journal})
	p.holds.release(journal, hold)
	return p.plan(), nil
}

// Release does what the journal has: it makes the data whole, and THEN lets the services start.
func Release(f *state.Facts) (Plan, error) {
	if err := cmp.Or(f.Hold.Unreadable, f.Unreadable); err != nil {
		return Plan{}, err
	}
	p := newPlanner(f)
	if slices.ContainsFunc(f.Journal.Swaps, func(s state.Swap) bool { return f.Paths[s.Staged].Exists }) {
		p.holds.evict(f.Hold) // something may have started the containers in spite of the hold
	}
	if len(f.Journal.Stopped) == 0 { // an eviction may have ended after a stop, which noded would take for an operator's
		p.ops.remove(p.containers.remaining.Where(func(c *state.Container) bool { return f.Hold.Has(c.Service) && !c.IsActive }))
	}
	p.holds.release(f.Journal, f.Hold)
	return p.plan(), nil
}

func (p *holdPlanner) release(journal state.OperationJournal, hold project.Hold) {
	var stopped state.Containers
	for _, id := range journal.Stopped {
		if c := p.containers.remaining.Find(id); c != nil {
			stopped = append(stopped, c)
		}
	}
	p.ops.prepare = append(p.ops.prepare, Swap{journal}, Resume{stopped}, SetJournal{state.OperationJournal{Staging: journal.Staging, IsOfTurn: journal.IsOfTurn}})
	if hold.Move == "" {
		p.ops.prepare = append(p.ops.prepare, SetHold{})
	}
	if journal.IsOfTurn {
		p.ops.prepare = append(p.ops.prepare, SetJournal{state.OperationJournal{Staging: journal.Staging}})
	}
}

// CheckData fails if a service has lost data that a copy or a one-off container would need.
func CheckData(f *state.Facts, s spec.Service) error {
	if f.Unreadable != nil {
		return f.Unreadable
	}
	s.Consent = project.Consent{}
	if text := newPlanner(f).losses.lostVolume(s); text != "" {
		return fmt.Errorf("service %s %s", s.Name, text)
	}
	return nil
}

// CheckArrival fails if services that move here would find nothing at a path that they read. No move copies that.
func CheckArrival(f *state.Facts) error {
	p := newPlanner(f)
	for _, s := range f.Services {
		if text := p.adoption.nameConflict(s); text != "" {
			p.report.refusef(s.Name, "%s", text)
		}
		for _, m := range s.Mounts {
			if p.requirements.readsNothing(m) {
				p.report.refusef(s.Name, "reads %s, which this node lacks, and a move does not copy; copy or create it first", m.Source)
			}
		}
	}
	return p.plan().Refusal()
}

// Writers returns each of the given containers that can write to some data.
func Writers(containers state.Containers, places []spec.MountedPlace) (writers state.Containers) {
	for _, u := range usersOf(containers, places) {
		if u.writes {
			writers = append(writers, u.Container)
		}
	}
	return writers
}
