package decide

import (
	"slices"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// A stopQueue collects the containers that must stop before it is known what they have written.
type stopQueue struct {
	migrations *migrationGuard

	mayStop   bool
	unsettled state.Containers
}

// awaitsStop has some containers stopped, and reports whether it could. Many programs save their data when they exit.
func (q *stopQueue) awaitsStop(writers state.Containers) bool {
	if !q.mayStop || slices.ContainsFunc(writers, func(c *state.Container) bool { return q.migrations.isProtected(c.Service) }) {
		return false
	}
	q.unsettled = append(q.unsettled, writers.Where(func(c *state.Container) bool { return !slices.Contains(q.unsettled, c) })...)
	return true
}

// A placeFinder says where a service's next containers will have their data.
type placeFinder struct {
	facts      *state.Facts
	record     *state.Record
	containers *containerView
	comparison *comparer
	stops      *stopQueue
}

// of returns the places that a service's next containers will have, as far as they exist or have names.
func (f *placeFinder) of(s spec.Service) (places []spec.MountedPlace) {
	for _, m := range s.Mounts {
		if m.Kind == spec.Named && !m.IsSystem {
			places = append(places, m.MountedPlace)
		}
		if m.Kind != spec.Inherited {
			continue
		}
		if named, found := f.inheritedByName(s, m.Target); found {
			places = append(places, named)
		} else {
			places = append(places, f.facts.Anonymous(f.record.Volumes[s.Name], m.Target)...)
		}
	}
	return places
}

func (f *placeFinder) isWritten(place spec.MountedPlace) bool { return f.facts.Written[place.Location] }

// inheritance returns what a replica should find at its anonymous targets.
func (f *placeFinder) inheritance(s spec.Service, number string) (mounts []mount.Mount) {
	for _, m := range s.Mounts {
		if m.Kind != spec.Inherited {
			continue
		}
		next := mount.Mount{Type: mount.TypeVolume, Source: f.record.Volumes[s.Name].At(number, m.Target), Target: m.Target, ReadOnly: m.ReadOnly}
		switch named, found := f.inheritedByName(s, m.Target); {
		case !found:
		case named.Volume != "":
			next.Source = named.Volume
		default:
			next.Type, next.Source = mount.TypeBind, named.Source
		}
		if next.Source != "" {
			mounts = append(mounts, next)
		}
	}
	return mounts
}

// inheritedByName returns what an earlier revision has mounted at an anonymous target. Compose hands that on too.
// While it is empty, the service gets its own last anonymous volume instead, unless its definition has started on it already.
func (f *placeFinder) inheritedByName(s spec.Service, target string) (spec.MountedPlace, bool) {
	if slices.ContainsFunc(s.Redirected, func(kept spec.MountedPlace) bool { return kept.Target == target }) {
		return spec.MountedPlace{}, false
	}
	for _, old := range f.record.Data[s.Name].Places {
		if old.Target != target || old.IsAnonymous() {
			continue
		}
		restore := f.record.Restores[s.Name].InEffect()
		isRestored := restore != nil && restore.Covers(old.Location) // also from an empty snapshot
		isInUse := slices.ContainsFunc(f.facts.Containers.Of(s.Name), func(c *state.Container) bool { return c.HasStarted && writes(c.Mounts, old) })
		hasChosen := isInUse && f.record.Runs[s.Name].Fingerprint == f.comparison.fingerprint(s)
		hasChoice := f.record.Volumes[s.Name].At("1", target) != "" && !isRestored && !hasChosen
		if !hasChoice || !f.staysEmpty(loss{old, s.Name}) {
			return old, true
		}
	}
	return spec.MountedPlace{}, false
}

// staysEmpty reports whether a place has no data, and can get none before the next plan.
func (f *placeFinder) staysEmpty(l loss) bool {
	if f.facts.Written[l.Location] {
		return false
	}
	writers := f.containers.activeOf(l.owner)
	if len(writers) == 0 { // the owner may run under another name
		writers = f.containers.remaining.Active().Where(func(c *state.Container) bool { return writes(c.Mounts, l.MountedPlace) })
	}
	return len(writers) == 0 || f.stops.awaitsStop(writers)
}
