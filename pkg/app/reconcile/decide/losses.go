package decide

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// A lossGuard finds the data that a service would no longer see with its next definition.
type lossGuard struct {
	facts    *state.Facts
	record   *state.Record
	request  *request
	report   *report
	places   *placeFinder
	arrivals *arrivalFinder
	renames  *renameFinder
	disks    *diskGuard
}

// A loss is a place that a service would not find where it was.
type loss struct {
	spec.MountedPlace
	owner string // the service that wrote it, which has another name after a rename
}

// guardData returns a service with the mounts that it may start with.
func (g *lossGuard) guardData(s spec.Service) spec.Service {
	g.renames.yieldVolumes(s)
	if g.request.checks(s) {
		g.refuseLostVolume(s)
	}
	if g.request.rescales(s) {
		return g.keepData(s)
	}
	if g.request.changes(s) && !s.Consent.EmptyVolumes {
		g.renames.inheritVolumes(s)
	}
	if g.request.checks(s) {
		g.refuseLosses(s)
	}
	if !g.request.changes(s) {
		return g.keepData(s)
	}
	renames := g.renames.lossesOfRename(s)
	g.giveUp(s)
	for _, l := range renames { // so that a revert can hand back what it writes
		own, theirs := g.record.Data[s.Name], g.record.Data[l.owner]
		own.Succeeds, theirs.Succeeds = l.owner, ""
		g.record.Data[s.Name], g.record.Data[l.owner] = own, theirs
	}
	return s
}

// refuseLostVolume lets a service be stopped without its data.
func (g *lossGuard) refuseLostVolume(s spec.Service) {
	if text := g.lostVolume(s); text != "" && !s.IsStopped() {
		g.report.refusef(s.Name, "%s", text)
	}
}

func (g *lossGuard) refuseLosses(s spec.Service) {
	for _, l := range g.leftBehind(s) {
		if s.Consent.EmptyVolumes || !g.facts.Written[l.Location] {
			continue
		}
		if m, _ := s.MountAt(l.Target); s.Consent.Adopt != "" && m.Shipped != "" && !m.ReadOnly && g.record.Data[s.Name].Has(l.Location) && !g.request.Preview {
			g.report.refusef(s.Name, "has just written to %s, which had only the project's files; repeat the command, which then adopts that", l.MountedPlace)
			continue
		}
		writer := "it"
		if l.owner != s.Name {
			writer = "service " + l.owner
		}
		g.report.refusef(s.Name, "would start without what %s wrote to %s, at %s; mount that there again, or give it up with --empty-volumes %s%s", writer, l.MountedPlace, l.Target, s.Name, g.wayToCopy(s, l))
	}
}

// wayToCopy continues the refusal of a loss whose target gets another volume or directory, and is otherwise empty.
func (g *lossGuard) wayToCopy(s spec.Service, l loss) string {
	next, isMounted := s.MountAt(l.Target)
	if !isMounted || next.Kind != spec.Named || next.ReadOnly || l.ReadOnly {
		return ""
	}
	group, containers := g.facts.Local.Group, g.facts.Containers.Of(l.owner)
	copying := fmt.Sprintf("'appctl run -p %s -u 0 --entrypoint cp %s -- -a %s/. /new'", group, l.owner, l.Target)
	if l.IsAnonymous() { // a one-off container would get a new anonymous volume
		if len(containers) != 1 {
			return ""
		}
		image := strings.TrimPrefix(containers[0].Image.ID, "sha256:")
		copying = fmt.Sprintf("on the node 'docker run --rm -u 0 --volumes-from %s --entrypoint cp %.12s -a %s/. /new'", containers[0].Name, image, l.Target)
	}
	const format = "; to take the data along, first deploy service %s as it was, with %s added at /new, then run 'appctl stop -p %s %[1]s' and %[4]s, and deploy this file with that option"
	return fmt.Sprintf(format, l.owner, next.MountedPlace, group, copying)
}

// checkTargets is about data that a service still mounts, but at another path. If nothing tells its program of that, it
// would start empty.
func (g *lossGuard) checkTargets(s spec.Service) {
	run := g.record.Runs[s.Name]
	old, isKnown := g.facts.Definitions[run.DefinitionID]
	keepsImage := len(run.Images) > 0 && run.Images[len(run.Images)-1].Is(s.Image)
	isSameProgram := keepsImage && (isKnown && old.Settings == s.Settings || s.Consent.Adopt != "")
	for _, place := range g.record.Data[s.Name].Places {
		at := slices.IndexFunc(s.Mounts, func(m spec.Mount) bool { return m.Location == place.Location })
		_, keepsTarget := s.MountAt(place.Target)
		switch {
		case at < 0, keepsTarget, s.Once, s.Consent.EmptyVolumes, !g.places.isWritten(place), g.arrivals.isSuperseded(s, place):
		case slices.ContainsFunc(g.record.Data[s.Name].Places, func(old spec.MountedPlace) bool {
			return old.Location == place.Location && old.Target == s.Mounts[at].Target
		}): // it had the data at both paths
		case isSameProgram && !slices.Contains(s.NamedTargets, s.Mounts[at].Target):
			g.report.refusef(s.Name, "would start without what it wrote at %s, because %s is now at %s, which neither its command nor its variables name; correct the path or, if it finds its data there, add --empty-volumes %s, which deletes nothing",
				place.Target, place, s.Mounts[at].Target, s.Name)
		default:
			g.report.riskf(s.Name, "gets %s at %s instead of %s, and starts empty if it looks at the old path", place, s.Mounts[at].Target, place.Target)
		}
	}
}

// keepData gives a service the mounts that it would lose.
func (g *lossGuard) keepData(s spec.Service) spec.Service {
	var kept []string // targets
	for _, l := range g.leftBehind(s) {
		theirs := g.record.Data[l.owner]
		wasRenamed := theirs.Succeeds == s.Name && theirs.Repository == s.Image.Repository()
		isOwn := l.owner == s.Name || wasRenamed
		if !isOwn || slices.Contains(kept, l.Target) || g.places.staysEmpty(l) {
			continue
		}
		if l.owner != s.Name {
			g.renames.takeBack(s, l)
		}
		g.report.notef(s.Name, "keeps %s at %s, because it has data that a later revision wrote", l.MountedPlace, l.Target)
		kept = append(kept, l.Target)
		m, _ := s.MountAt(l.Target)
		if m.Kind != spec.Inherited || l.Subpath != "" { // otherwise it inherits the place, as it will in every later plan
			s = s.Redirect(l.MountedPlace)
		}
	}
	return s
}

// giveUp forgets the places that a service may leave. A standby's container may not start for long, and would be taken back to them.
func (g *lossGuard) giveUp(s spec.Service) {
	own := g.record.Data[s.Name]
	givenUp := map[string]bool{} // by location
	for _, l := range g.unmounted(s) {
		if !s.Consent.EmptyVolumes && !g.arrivals.isSuperseded(s, l.MountedPlace) {
			continue
		}
		if s.Consent.Arriving && g.arrivals.isNewcomer(s) && g.places.isWritten(l.MountedPlace) && !g.arrivals.isReplaced(s, l.MountedPlace) {
			g.report.warnf(s.Name, "does not use %s, which it wrote when it last ran on this node; that stays as a leftover", l.MountedPlace)
		}
		givenUp[l.Location] = true
		own.Targets = append(slices.Clone(own.Targets), l.Target)
	}
	if !s.Consent.EmptyVolumes && len(givenUp) == 0 {
		return
	}
	g.record.Data[s.Name] = own
	for owner, d := range g.record.Data {
		mayBeIts := owner == s.Name || g.renames.wentEarlier(d) // it may have had another name
		d.Places = state.Without(d.Places, func(place spec.MountedPlace) bool {
			isLost := s.Consent.EmptyVolumes && slices.Contains(d.Deleted, place.Volume) && g.dependsOn(s, owner, place)
			wasHandedOver := !g.request.Includes(owner) // a reverted rename leaves it under both names
			return isLost || (mayBeIts || wasHandedOver) && givenUp[place.Location]
		})
		g.record.Data[owner] = d
	}
}

// leftBehind returns the places that are losses if they have data.
func (g *lossGuard) leftBehind(s spec.Service) []loss {
	return slices.DeleteFunc(g.unmounted(s), func(l loss) bool { return g.arrivals.isSuperseded(s, l.MountedPlace) })
}

// unmounted returns the places that a service had, and that its next containers would not see.
func (g *lossGuard) unmounted(s spec.Service) []loss {
	if s.Once { // the data that a migration changes belongs to another service
		return nil
	}
	losses := slices.DeleteFunc(g.renames.lossesOfRename(s), func(l loss) bool { return g.renames.inherits(s, l.MountedPlace) })
	own := g.record.Data[s.Name]
	for _, place := range own.Places {
		if g.renames.comesBack(s) && g.continuesAnother(s, place.Target) {
			continue
		}
		for _, lost := range unreachable(place, own.Targets, s.Mounts) {
			losses = append(losses, loss{lost, s.Name})
		}
	}
	return losses
}

// continuesAnother reports whether a service mounts at a target what a departing service has had there. What the service had
// itself, when it last had this name, was left behind long ago.
func (g *lossGuard) continuesAnother(s spec.Service, target string) bool {
	m, _ := s.MountAt(target)
	for name, d := range g.record.Data {
		if !g.request.Includes(name) && !g.renames.wentEarlier(d) && slices.Contains(d.Targets, target) && d.Has(m.Location) {
			return true
		}
	}
	return false
}

// unreachable returns a place, or the parts of it, that a container with some mounts would not see.
// before are the targets that its predecessor had.
func unreachable(place spec.MountedPlace, before []string, mounts []spec.Mount) (lost []spec.MountedPlace) {
	over := spec.Service{Mounts: mounts}.MountOver(place.Target)
	rest, _ := spec.Below(over.Target, place.Target)
	isTakenOver := over.Target == place.Target && (over.Kind == spec.Inherited || over.Kind == spec.Borrowed)
	if !isTakenOver && path.Join(over.Location, rest) != place.Location {
		hasMoved := slices.ContainsFunc(mounts, func(m spec.Mount) bool { return spec.IsBelow(m.Location, place.Location) })
		if hasMoved && over.Target != place.Target {
			return nil
		}
		return []spec.MountedPlace{place}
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

// lostVolume completes the sentence "service NAME ...", or returns "" if the service may start. With an empty volume in
// the place of a deleted volume it would look like a working database to its clients, and they would write to it.
func (g *lossGuard) lostVolume(s spec.Service) string {
	if text := g.disks.lostDisk(s); text != "" || s.PerNode {
		return text
	}
	var texts []string
	for owner, d := range g.record.Data {
		for _, place := range d.Places {
			if slices.Contains(d.Deleted, place.Volume) && g.dependsOn(s, owner, place) && !g.places.isWritten(place) && !g.mayLack(s, place) {
				const format = "has lost the volume %s, at %s; restore it from a backup with 'appctl restore -p %s %s', or start without it with 'appctl deploy --empty-volumes %[4]s'"
				texts = append(texts, fmt.Sprintf(format, place.Volume, place.Target, g.facts.Local.Group, s.Name))
			}
		}
	}
	slices.Sort(texts)
	return cmp.Or(texts...)
}

// mayLack reports whether a service may start although a place has lost its data.
func (g *lossGuard) mayLack(s spec.Service, place spec.MountedPlace) bool {
	if g.request.Preview {
		return s.Consent.EmptyVolumes || g.arrivals.isReplaced(s, place)
	}
	// A stored move or restore may have --empty-volumes in place of Arriving, and then means only what the data replaces.
	isAdded := !s.Consent.Arriving && g.record.Data[s.Name].ArrivedFor == s.Consent.Revision
	return s.Consent.EmptyVolumes && !isAdded && !g.arrivals.arrives(s, place)
}

// dependsOn reports whether a service would mount a volume, and its data was in there. With a device it is elsewhere, or in memory.
func (g *lossGuard) dependsOn(s spec.Service, owner string, place spec.MountedPlace) bool {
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
func Confirm(f *state.Facts, s spec.Service, claims ...spec.MountedPlace) error {
	p := newPlanner(f)
	for _, place := range claims {
		p.sharing.checkForeignWriters(s, place)
	}
	if p.request.changes(s) {
		p.losses.refuseLostVolume(s)
		p.losses.refuseLosses(s)
		p.files.check(s)
	}
	for _, problem := range p.report.problems {
		if problem.Fatal {
			return errors.New(problem.Text)
		}
	}
	return nil
}
