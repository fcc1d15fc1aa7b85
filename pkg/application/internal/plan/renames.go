package plan

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
)

// This file lets data follow a service that gets another name. A Compose file does not say that, so it goes by the targets.

// isOtherName reports whether a container is that of a service under a name that now goes.
func (p *planner) isOtherName(s spec.Service, c *state.Container) bool {
	if p.Includes(c.Service) || p.Record.Runs[c.Service].IsMigration {
		return false
	}
	wasRenamed := p.Record.Data[c.Service].Succeeds == s.Name || p.Record.Data[s.Name].Succeeds == c.Service
	return wasRenamed || slices.ContainsFunc(p.placesOf(s), func(place spec.Place) bool { return !place.ReadOnly && writes(c.Mounts, place) })
}

// predecessors returns the containers whose place a service's next ones take, under either name of a rename.
func (p *planner) predecessors(s spec.Service) state.Containers {
	return p.facts.Containers.Where(func(c *state.Container) bool { return c.Service == s.Name || p.isOtherName(s, c) })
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

// inherits reports whether a service's next containers get an anonymous volume without naming it.
func (p *planner) inherits(s spec.Service, place spec.Place) bool {
	m, _ := s.MountAt(place.Target)
	return place.IsAnonymous() && m.Kind == spec.Inherited && state.Data{Places: p.placesOf(s)}.Has(place.Location)
}

// inheritVolumes gives a service the anonymous volumes of the only one that goes, and had the same program and target.
func (p *planner) inheritVolumes(s spec.Service) {
	renames := p.lossesOfRename(s)
	for _, l := range renames {
		m, _ := s.MountAt(l.Target)
		isSameProgram := p.Record.Data[l.owner].Repository == s.Image.Repository()
		isAmbiguous := slices.ContainsFunc(renames, func(other loss) bool {
			return other.Target == l.Target && other.owner != l.owner && !p.Record.Data[l.owner].Has(other.Location)
		})
		isTaken := slices.ContainsFunc(p.Services, func(other spec.Service) bool { return p.inherits(other, l.Place) })
		if l.IsAnonymous() && m.Kind == spec.Inherited && isSameProgram && !isAmbiguous && !isTaken {
			p.handOverVolumes(p.Record.Volumes[l.owner], s.Name, l.Target)
			p.warnf(s.Name, "takes over %s at %s from service %s; to start without it, add --empty-volumes %s", l.Place, l.Target, l.owner, s.Name)
		}
	}
}

func (p *planner) handOverVolumes(from state.Volumes, to, target string) {
	for number := range from {
		if name := from.At(number, target); name != "" {
			p.Record.Volumes[to] = p.Record.Volumes[to].With(number, spec.Place{Target: target, Volume: name})
		}
	}
}

// takeBack gives a service the place that it has had under the name of a reverted rename.
func (p *planner) takeBack(s spec.Service, l loss) {
	if l.IsAnonymous() {
		p.handOverVolumes(p.Record.Volumes[l.owner], s.Name, l.Target)
	}
	own := p.Record.Data[s.Name]
	own.Places = append(state.Without(own.Places, func(had spec.Place) bool { return had.Target == l.Target }), l.Place)
	p.Record.Data[s.Name] = own
}

// yieldVolumes keeps a service that comes back off the anonymous volumes that it has handed over. The record has those
// under both names, because a revert needs them under the earlier one.
func (p *planner) yieldVolumes(s spec.Service) {
	if !p.facts.Record.Runs[s.Name].HasLeft {
		return
	}
	for _, place := range p.placesOf(s) {
		isKept := slices.ContainsFunc(p.Services, func(other spec.Service) bool {
			hasPrecedence := !p.facts.Record.Runs[other.Name].HasLeft || p.Record.Data[other.Name].Succeeds == s.Name
			return other.Name != s.Name && hasPrecedence && p.inherits(other, place)
		})
		if !isKept || !p.inherits(s, place) {
			continue
		}
		volumes, own := maps.Clone(p.Record.Volumes[s.Name]), p.Record.Data[s.Name]
		for number, mounts := range volumes {
			volumes[number] = state.Without(mounts, func(m mount.Mount) bool { return m.Source == place.Volume })
		}
		own.Places = state.Without(own.Places, func(had spec.Place) bool { return had.Volume == place.Volume })
		p.Record.Volumes[s.Name], p.Record.Data[s.Name] = volumes, own
	}
}
