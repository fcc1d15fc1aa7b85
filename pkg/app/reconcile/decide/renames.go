package decide

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// A renameFinder lets data follow a service that gets another name. A Compose file does not show a rename, so the
// finder goes by the targets of the mounts.
type renameFinder struct {
	facts   *state.Facts
	record  *state.Record
	request *request
	report  *report
	places  *placeFinder
}

// isOtherName reports whether a container belongs to a service under a former name, which now goes.
func (f *renameFinder) isOtherName(s spec.Service, c *state.Container) bool {
	if f.request.Includes(c.Service) || f.record.Runs[c.Service].IsMigration {
		return false
	}
	wasRenamed := f.record.Data[c.Service].Succeeds == s.Name || f.record.Data[s.Name].Succeeds == c.Service
	return wasRenamed || slices.ContainsFunc(f.places.of(s), func(place spec.MountedPlace) bool { return !place.ReadOnly && writes(c.Mounts, place) })
}

// predecessors returns the containers whose place a service's next containers take, under either name of a rename.
func (f *renameFinder) predecessors(s spec.Service) state.Containers {
	return f.facts.Containers.Where(func(c *state.Container) bool { return c.Service == s.Name || f.isOtherName(s, c) })
}

// lossesOfRename takes a new service for the successor of a departing service that had data at the same
// target. It also takes a service that comes back for the successor of the service that had replaced it.
func (f *renameFinder) lossesOfRename(s spec.Service) (losses []loss) {
	if slices.ContainsFunc(f.facts.Containers.Of(s.Name), hasStarted) {
		return nil
	}
	own := f.record.Data[s.Name]
	isNew := len(own.Targets) == 0 || f.comesBack(s)
	for _, name := range slices.Sorted(maps.Keys(f.record.Data)) {
		old := f.record.Data[name]
		maySucceed := isNew || old.Succeeds == s.Name
		if f.wentEarlier(old) || !maySucceed || f.request.Includes(name) {
			continue
		}
		for _, place := range old.Places {
			m, hasTarget := s.MountAt(place.Target)
			keepsVolume := m.Kind == spec.Inherited && s.Replicas > 0 // a job's anonymous volume goes with each run
			writesThere := hasTarget && !m.ReadOnly && (m.Kind == spec.Named || keepsVolume)
			if writesThere && !isMounted(f.request.Services, func(m spec.Mount) bool { return m.Location == place.Location }) {
				losses = append(losses, loss{place, name})
			}
		}
	}
	return losses
}

// inherits reports whether a service's next containers get an anonymous volume without naming it.
func (f *renameFinder) inherits(s spec.Service, place spec.MountedPlace) bool {
	m, _ := s.MountAt(place.Target)
	return place.IsAnonymous() && m.Kind == spec.Inherited && state.Data{Places: f.places.of(s)}.Has(place.Location)
}

// inheritVolumes gives a service the anonymous volumes of the only departing service that had the same program and target.
func (f *renameFinder) inheritVolumes(s spec.Service) {
	renames := f.lossesOfRename(s)
	for _, l := range renames {
		m, _ := s.MountAt(l.Target)
		isSameProgram := f.record.Data[l.owner].Repository == s.Image.Repository()
		isAmbiguous := slices.ContainsFunc(renames, func(other loss) bool {
			return other.Target == l.Target && other.owner != l.owner && !f.record.Data[l.owner].Has(other.Location)
		})
		isTaken := slices.ContainsFunc(f.request.Services, func(other spec.Service) bool { return f.inherits(other, l.MountedPlace) })
		if l.IsAnonymous() && m.Kind == spec.Inherited && isSameProgram && !isAmbiguous && !isTaken {
			f.handOverVolumes(f.record.Volumes[l.owner], s.Name, l.Target)
			f.report.warnf(s.Name, "takes over %s at %s from service %s; to start without it, add --empty-volumes %s", l.MountedPlace, l.Target, l.owner, s.Name)
		}
	}
}

func (f *renameFinder) handOverVolumes(from state.Volumes, to, target string) {
	for number := range from {
		if name := from.At(number, target); name != "" {
			f.record.Volumes[to] = f.record.Volumes[to].With(number, spec.MountedPlace{Target: target, Volume: name})
		}
	}
}

// takeBack gives a service the place that it has had under the name of a reverted rename.
func (f *renameFinder) takeBack(s spec.Service, l loss) {
	if l.IsAnonymous() {
		f.handOverVolumes(f.record.Volumes[l.owner], s.Name, l.Target)
	}
	own := f.record.Data[s.Name]
	own.Places = append(state.Without(own.Places, func(had spec.MountedPlace) bool { return had.Target == l.Target }), l.MountedPlace)
	f.record.Data[s.Name] = own
}

// yieldVolumes keeps a service that comes back off the anonymous volumes that it has handed over. The record has the volumes
// under both names, because a revert needs them under the earlier name.
func (f *renameFinder) yieldVolumes(s spec.Service) {
	if !f.facts.Record.Runs[s.Name].HasLeft {
		return
	}
	for _, place := range f.places.of(s) {
		isKept := slices.ContainsFunc(f.request.Services, func(other spec.Service) bool {
			hasPrecedence := !f.facts.Record.Runs[other.Name].HasLeft || f.record.Data[other.Name].Succeeds == s.Name
			return other.Name != s.Name && hasPrecedence && f.inherits(other, place)
		})
		if !isKept || !f.inherits(s, place) {
			continue
		}
		volumes, own := maps.Clone(f.record.Volumes[s.Name]), f.record.Data[s.Name]
		for number, mounts := range volumes {
			volumes[number] = state.Without(mounts, func(m mount.Mount) bool { return m.Source == place.Volume })
		}
		own.Places = state.Without(own.Places, func(had spec.MountedPlace) bool { return had.Volume == place.Volume })
		f.record.Volumes[s.Name], f.record.Data[s.Name] = volumes, own
	}
}

// comesBack reports whether a service gets a name that a service has had before, if only in a trial that was reverted.
func (f *renameFinder) comesBack(s spec.Service) bool {
	return f.wentEarlier(f.record.Data[s.Name]) || f.request.changes(s) && f.record.Runs[s.Name].HasLeft
}

// wentEarlier reports whether a service had left the node before this document.
func (f *renameFinder) wentEarlier(d state.Data) bool {
	return d.SettledIn != "" && d.SettledIn != f.request.Document
}
