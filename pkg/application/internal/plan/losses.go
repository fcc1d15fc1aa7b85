package plan

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
)

// This file finds the data that a service would no longer see with its next definition.

// A loss is a place that a service would not find where it was.
type loss struct {
	spec.Place
	owner string // the service that wrote it, which has another name after a rename
}

// placesOf returns the places that a service's next containers will have, as far as they exist or have names.
func (p *planner) placesOf(s spec.Service) (places []spec.Place) {
	for _, m := range s.Mounts {
		if m.Kind == spec.Named && !m.IsSystem {
			places = append(places, m.Place)
		}
		if m.Kind != spec.Inherited {
			continue
		}
		if named, found := p.inheritedByName(s, m.Target); found {
			places = append(places, named)
		} else {
			places = append(places, p.facts.Anonymous(p.Record.Volumes[s.Name], m.Target)...)
		}
	}
	return places
}

func (p *planner) isWritten(place spec.Place) bool { return p.facts.Written[place.Location] }

// guardData returns a service with the mounts that it may start with.
func (p *planner) guardData(s spec.Service) spec.Service {
	if p.checks(s) {
		p.refuseLosses(s)
	}
	if !p.changes(s) {
		return p.keepData(s)
	}
	renames := p.lossesOfRename(s)
	p.giveUp(s)
	for _, l := range renames { // so that a revert can hand back what it writes
		own, theirs := p.Record.Data[s.Name], p.Record.Data[l.owner]
		own.Succeeds, theirs.Succeeds = l.owner, ""
		p.Record.Data[s.Name], p.Record.Data[l.owner] = own, theirs
	}
	return s
}

func (p *planner) refuseLosses(s spec.Service) {
	if text := p.lostVolume(s); text != "" {
		p.refusef(s.Name, "%s", text)
	}
	for _, l := range p.leftBehind(s) {
		if s.Consent.EmptyVolumes || !p.facts.Written[l.Location] {
			continue
		}
		if m, _ := s.MountAt(l.Target); s.Consent.Adopt != "" && m.Shipped != "" && !m.ReadOnly && p.Record.Data[s.Name].Has(l.Location) && !p.Preview {
			p.refusef(s.Name, "has just written to %s, which had only the project's files; repeat the command, which then adopts that", l.Place)
			continue
		}
		writer := "it"
		if l.owner != s.Name {
			writer = "service " + l.owner
		}
		p.refusef(s.Name, "would start without what %s wrote to %s, at %s; mount that there again, or give it up with --empty-volumes %s", writer, l.Place, l.Target, s.Name)
	}
}

// checkTargets is about data that a service still mounts, but at another path. If nothing tells its program of that, it
// would start empty.
func (p *planner) checkTargets(s spec.Service) {
	run := p.Record.Runs[s.Name]
	old, isKnown := p.facts.Parts[run.Part]
	keepsImage := len(run.Images) > 0 && run.Images[len(run.Images)-1].Is(s.Image)
	isSameProgram := keepsImage && (isKnown && old.Settings == s.Settings || s.Consent.Adopt != "")
	for _, place := range p.Record.Data[s.Name].Places {
		at := slices.IndexFunc(s.Mounts, func(m spec.Mount) bool { return m.Location == place.Location })
		_, keepsTarget := s.MountAt(place.Target)
		switch {
		case at < 0, keepsTarget, s.Once, s.Consent.EmptyVolumes, !p.isWritten(place), p.isSuperseded(s, place):
		case slices.ContainsFunc(p.Record.Data[s.Name].Places, func(old spec.Place) bool {
			return old.Location == place.Location && old.Target == s.Mounts[at].Target
		}): // it had the data at both paths
		case isSameProgram && !slices.Contains(s.NamedTargets, s.Mounts[at].Target):
			p.refusef(s.Name, "would start without what it wrote at %s, because %s is now at %s, which neither its command nor its variables name; correct the path or, if it finds its data there, add --empty-volumes %s, which deletes nothing",
				place.Target, place, s.Mounts[at].Target, s.Name)
		default:
			p.warnf(s.Name, "gets %s at %s instead of %s, and starts empty if it looks at the old path", place, s.Mounts[at].Target, place.Target)
		}
	}
}

// keepData gives a service the mounts that it would lose.
func (p *planner) keepData(s spec.Service) spec.Service {
	var kept []string // targets
	for _, l := range p.leftBehind(s) {
		theirs := p.Record.Data[l.owner]
		wasRenamed := theirs.Succeeds == s.Name && theirs.Repository == s.Image.Repository()
		isOwn := l.owner == s.Name || wasRenamed
		if !isOwn || slices.Contains(kept, l.Target) || p.staysEmpty(l) {
			continue
		}
		if l.owner != s.Name && l.IsAnonymous() {
			p.handOverVolumes(p.Record.Volumes[l.owner], s.Name, l.Target)
		}
		p.notef(s.Name, "keeps %s at %s, because it has data that a later revision wrote", l.Place, l.Target)
		kept = append(kept, l.Target)
		s = s.Redirect(l.Place)
	}
	return s
}

// staysEmpty reports whether a place has no data, and can get none before the next plan.
func (p *planner) staysEmpty(l loss) bool {
	if p.facts.Written[l.Location] {
		return false
	}
	writers := p.active(l.owner)
	return len(writers) == 0 || p.awaitsStop(writers)
}

func (p *planner) handOverVolumes(from state.Volumes, to, target string) {
	for number := range from {
		if name := from.At(number, target); name != "" {
			p.Record.Volumes[to] = p.Record.Volumes[to].With(number, spec.Place{Target: target, Volume: name})
		}
	}
}

// giveUp forgets the places that a service may leave. A standby's container may not start for long, and would be taken back to them.
func (p *planner) giveUp(s spec.Service) {
	own := p.Record.Data[s.Name]
	givenUp := map[string]bool{} // by location
	for _, l := range p.unmounted(s) {
		if !s.Consent.EmptyVolumes && !p.isSuperseded(s, l.Place) {
			continue
		}
		if s.Consent.Arriving && p.isNewcomer(s) && p.isWritten(l.Place) && !p.isReplaced(s, l.Place) {
			p.warnf(s.Name, "does not use %s, which it wrote when it last ran on this node; that stays as a leftover", l.Place)
		}
		givenUp[l.Location] = true
		own.Targets = append(slices.Clone(own.Targets), l.Target)
	}
	if !s.Consent.EmptyVolumes && len(givenUp) == 0 {
		return
	}
	p.Record.Data[s.Name] = own
	for owner, d := range p.Record.Data {
		mayBeIts := owner == s.Name || p.wentEarlier(d) // it may have had another name
		d.Places = state.Without(d.Places, func(place spec.Place) bool {
			isLost := s.Consent.EmptyVolumes && slices.Contains(d.Deleted, place.Volume) && p.dependsOn(s, owner, place)
			return isLost || mayBeIts && givenUp[place.Location]
		})
		p.Record.Data[owner] = d
	}
}

// leftBehind returns the places that are losses if they have data.
func (p *planner) leftBehind(s spec.Service) []loss {
	return slices.DeleteFunc(p.unmounted(s), func(l loss) bool { return p.isSuperseded(s, l.Place) })
}

// unmounted returns the places that a service had, and that its next containers would not see.
func (p *planner) unmounted(s spec.Service) []loss {
	if s.Once { // the data that it changes is that of another service
		return nil
	}
	losses, own := p.lossesOfRename(s), p.Record.Data[s.Name]
	for _, place := range own.Places {
		if p.comesBack(s) && p.continuesAnother(s, place.Target) {
			continue
		}
		for _, lost := range unreachable(place, own.Targets, s.Mounts) {
			losses = append(losses, loss{lost, s.Name})
		}
	}
	return losses
}

// continuesAnother reports whether a service mounts at a target what one that goes has had there. What it had
// itself, when it last had this name, was left behind long ago.
func (p *planner) continuesAnother(s spec.Service, target string) bool {
	m, _ := s.MountAt(target)
	for name, d := range p.Record.Data {
		if !p.Includes(name) && !p.wentEarlier(d) && slices.Contains(d.Targets, target) && d.Has(m.Location) {
			return true
		}
	}
	return false
}

// unreachable returns a place, or the parts of it, that a container with some mounts would not see.
// before are the targets that its predecessor had.
func unreachable(place spec.Place, before []string, mounts []spec.Mount) (lost []spec.Place) {
	over := spec.Service{Mounts: mounts}.MountOver(place.Target)
	rest, _ := spec.Below(over.Target, place.Target)
	isTakenOver := over.Target == place.Target && (over.Kind == spec.Inherited || over.Kind == spec.Borrowed)
	if !isTakenOver && path.Join(over.Location, rest) != place.Location {
		hasMoved := slices.ContainsFunc(mounts, func(m spec.Mount) bool { return spec.IsBelow(m.Location, place.Location) })
		if hasMoved && over.Target != place.Target {
			return nil
		}
		return []spec.Place{place}
	}
	for _, m := range mounts {
		rest, isInside := spec.Below(place.Target, m.Target)
		if isInside && rest != "" && !slices.Contains(before, m.Target) && m.Location != path.Join(place.Location, rest) {
			lost = append(lost, place.Inside(rest))
		}
	}
	return lost
}

// lossesOfRename takes a new service for the successor of one that goes and had data at the same
// target. So is a service that comes back for its own successor.
func (p *planner) lossesOfRename(s spec.Service) (losses []loss) {
	if slices.ContainsFunc(p.facts.Containers.Of(s.Name), hasStarted) {
		return nil
	}
	own := p.Record.Data[s.Name]
	isNew := len(own.Targets) == 0 || p.comesBack(s)
	for _, name := range slices.Sorted(maps.Keys(p.Record.Data)) {
		old := p.Record.Data[name]
		maySucceed := isNew || old.Succeeds == s.Name
		if p.wentEarlier(old) || !maySucceed || p.Includes(name) {
			continue
		}
		for _, place := range old.Places {
			m, hasTarget := s.MountAt(place.Target)
			keepsVolume := m.Kind == spec.Inherited && s.Replicas > 0 // a job's goes with each run
			writesThere := hasTarget && !m.ReadOnly && (m.Kind == spec.Named || keepsVolume)
			if writesThere && !isMounted(p.Services, func(m spec.Mount) bool { return m.Location == place.Location }) {
				losses = append(losses, loss{place, name})
			}
		}
	}
	return losses
}

func isMounted(services []spec.Service, matches func(spec.Mount) bool) bool {
	return slices.ContainsFunc(services, func(s spec.Service) bool { return slices.ContainsFunc(s.Mounts, matches) })
}

// comesBack reports whether a service gets a name that one has had before, if only in a trial that was reverted.
func (p *planner) comesBack(s spec.Service) bool {
	return p.wentEarlier(p.Record.Data[s.Name]) || p.changes(s) && p.Record.Runs[s.Name].HasLeft
}

// wentEarlier reports whether a service had left the node before this document.
func (p *planner) wentEarlier(d state.Data) bool {
	return d.SettledIn != "" && d.SettledIn != p.Document
}

// lostVolume completes the sentence "service NAME ...", or returns "" if the service may start. With an empty volume in
// the place of a deleted one it would look like a working database to its clients, and they would write to it.
func (p *planner) lostVolume(s spec.Service) string {
	if s.PerNode {
		return ""
	}
	var texts []string
	for owner, d := range p.Record.Data {
		for _, place := range d.Places {
			if slices.Contains(d.Deleted, place.Volume) && p.dependsOn(s, owner, place) && !p.isWritten(place) && !p.mayLack(s, place) {
				const format = "has lost the volume %s, at %s; restore it from a backup with 'appctl restore -p %s %s', or start without it with 'appctl deploy --empty-volumes %[4]s'"
				texts = append(texts, fmt.Sprintf(format, place.Volume, place.Target, p.facts.Local.Group, s.Name))
			}
		}
	}
	slices.Sort(texts)
	return cmp.Or(texts...)
}

// mayLack reports whether a service may start although a place has lost its data.
func (p *planner) mayLack(s spec.Service, place spec.Place) bool {
	if p.Preview {
		return s.Consent.EmptyVolumes || p.isReplaced(s, place)
	}
	arrivedFor := p.Record.Data[s.Name].ArrivedFor
	// A client of release 0.6.0 adds --empty-volumes to each move and restore, and means only what the data replaces.
	isAdded := !s.Consent.Arriving && arrivedFor != 0 && arrivedFor == s.Consent.Revision
	return s.Consent.EmptyVolumes && !isAdded && !p.arrives(s, place)
}

// dependsOn reports whether a service would mount a volume, and its data was in there. With a device it is elsewhere, or in memory.
func (p *planner) dependsOn(s spec.Service, owner string, place spec.Place) bool {
	if slices.ContainsFunc(s.Volumes, func(v spec.Resource) bool { return v.Name == place.Volume && v.Options["device"] != "" }) {
		return false
	}
	return slices.ContainsFunc(s.Mounts, func(m spec.Mount) bool {
		isAnonymous := owner == s.Name && m.Target == place.Target && m.Kind == spec.Inherited
		inherits := isAnonymous && !s.Completes // a job's container is there to be pruned, with the VOLUMEs of its image
		return inherits || m.Location == place.Location
	})
}

// Confirm takes the facts from AFTER an update's containers have stopped. It fails if the service has written, since the
// plan was made, to what the update would replace or leave, or if another project has claimed the same places.
// The error completes the sentence "service NAME ...".
func Confirm(f *state.Facts, s spec.Service, claims ...spec.Place) error {
	p := newPlanner(f)
	for _, place := range claims {
		p.checkForeignWriters(s, place)
	}
	if p.changes(s) {
		p.refuseLosses(s)
		p.checkFiles(s)
	}
	for _, problem := range p.Problems {
		if problem.Fatal {
			return errors.New(problem.Text)
		}
	}
	return nil
}
