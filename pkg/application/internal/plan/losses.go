package plan

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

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
	p.yieldVolumes(s)
	if p.checks(s) {
		p.refuseLostVolume(s)
	}
	if p.rescales(s) {
		return p.keepData(s)
	}
	if p.changes(s) && !s.Consent.EmptyVolumes {
		p.inheritVolumes(s)
	}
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

// refuseLostVolume lets a service be stopped without its data.
func (p *planner) refuseLostVolume(s spec.Service) {
	if text := p.lostVolume(s); text != "" && !s.IsStopped() {
		p.refusef(s.Name, "%s", text)
	}
}

func (p *planner) refuseLosses(s spec.Service) {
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
		p.refusef(s.Name, "would start without what %s wrote to %s, at %s; mount that there again, or give it up with --empty-volumes %s%s", writer, l.Place, l.Target, s.Name, p.wayToCopy(s, l))
	}
}

// wayToCopy continues the refusal of a loss whose target gets another volume or directory, and is otherwise empty.
func (p *planner) wayToCopy(s spec.Service, l loss) string {
	next, isMounted := s.MountAt(l.Target)
	if !isMounted || next.Kind != spec.Named || next.ReadOnly || l.ReadOnly {
		return ""
	}
	group, containers := p.facts.Local.Group, p.facts.Containers.Of(l.owner)
	copying := fmt.Sprintf("'appctl run -p %s -u 0 --entrypoint cp %s -- -a %s/. /new'", group, l.owner, l.Target)
	if l.IsAnonymous() { // of which a one-off container gets a new one
		if len(containers) != 1 {
			return ""
		}
		image := strings.TrimPrefix(containers[0].Image.ID, "sha256:")
		copying = fmt.Sprintf("on the node 'docker run --rm -u 0 --volumes-from %s --entrypoint cp %.12s -a %s/. /new'", containers[0].Name, image, l.Target)
	}
	const format = "; to take the data along, first deploy service %s as it was, with %s added at /new, then run 'appctl stop -p %s %[1]s' and %[4]s, and deploy this file with that option"
	return fmt.Sprintf(format, l.owner, next.Place, group, copying)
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
		if l.owner != s.Name {
			p.takeBack(s, l)
		}
		p.notef(s.Name, "keeps %s at %s, because it has data that a later revision wrote", l.Place, l.Target)
		kept = append(kept, l.Target)
		m, _ := s.MountAt(l.Target)
		if m.Kind != spec.Inherited || l.Subpath != "" { // otherwise it inherits the place, as it will in every later plan
			s = s.Redirect(l.Place)
		}
	}
	return s
}

// staysEmpty reports whether a place has no data, and can get none before the next plan.
func (p *planner) staysEmpty(l loss) bool {
	if p.facts.Written[l.Location] {
		return false
	}
	writers := p.active(l.owner)
	if len(writers) == 0 { // it may run under another name
		writers = p.containers.Active().Where(func(c *state.Container) bool { return writes(c.Mounts, l.Place) })
	}
	return len(writers) == 0 || p.awaitsStop(writers)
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
			wasHandedOver := !p.Includes(owner) // a reverted rename leaves it under both names
			return isLost || (mayBeIts || wasHandedOver) && givenUp[place.Location]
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
	losses := slices.DeleteFunc(p.lossesOfRename(s), func(l loss) bool { return p.inherits(s, l.Place) })
	own := p.Record.Data[s.Name]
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
	if text := p.lostDisk(s); text != "" || s.PerNode {
		return text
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
	// A client of release 0.6.0 adds --empty-volumes to each move and restore, and means only what the data replaces.
	isAdded := !s.Consent.Arriving && p.Record.Data[s.Name].ArrivedFor == s.Consent.Revision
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
		p.refuseLostVolume(s)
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
