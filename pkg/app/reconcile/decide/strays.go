package decide

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is about the data that a service has written to its container, and to none of its mounts.

// checkStray warns of a mount whose target is probably mistyped.
func checkStray(f *state.Facts, r *report, service string) {
	stray, found := f.Strays[service]
	if !found {
		return
	}
	r.warnf(service, "has written %s to its container, and nothing to %s at %s; if that path is mistyped, correct it, and the deploy copies the files at the right path into that mount",
		size.Human(stray.Bytes), stray.Place, stray.Place.Target)
}

// checkContainerData refuses to take a service off the node whose container has such data. No move copies it.
func checkContainerData(f *state.Facts, r *report, service string, consent project.Consent) {
	names := f.InContainers[service]
	if len(names) == 0 || consent.EmptyVolumes {
		return
	}
	r.refusef(service, "would move to another node without %s; to keep that, first mount an empty volume there, which 'appctl deploy' fills with those files; or give it up with --empty-volumes %s",
		strings.Join(names, ", "), service)
}

// noteSuccessions comes BEFORE a trial creates a container, because the engine copies the image's files into an empty volume.
func (p *planner) noteSuccessions() {
	trial := &p.record.Trial
	for _, s := range p.request.Services {
		old := p.facts.Containers.Of(s.Name).Where(hasStarted)
		_, isNoted := trial.Successions[s.Name]
		if !p.request.changes(s) || s.Once || len(old) == 0 || isNoted {
			continue
		}
		next := state.Succession{Container: old[0].ID, IsUpgrade: p.isUpgradeOnData(s, old[0])}
		for _, m := range s.Mounts {
			if len(old) == 1 && p.canFill(s, m, old[0]) { // the files of several containers do not fit into one mount
				next.Fills = append(next.Fills, m.Target)
			}
			wasAnonymous := slices.ContainsFunc(old[0].Mounts, func(o spec.MountedPlace) bool { return o.Target == m.Target && o.IsAnonymous() })
			if m.Kind == spec.Inherited && !wasAnonymous {
				next.NewVolumes = append(next.NewVolumes, m.Target)
			}
		}
		if len(next.Fills) > 0 && !old[0].Image.Is(s.Image) {
			p.report.warnf(s.Name, "gets a new image together with a new volume, which is no transaction; after a failure, 'appctl salvage' brings back the files of its old container")
		}
		if !next.IsUpgrade && len(next.Fills) == 0 {
			continue
		}
		if trial.Successions == nil {
			trial.Successions = map[string]state.Succession{}
		}
		trial.Successions[s.Name] = next
	}
}

// isUpgradeOnData reports whether a service may look for the application's data at another place than before. A site that no
// longer finds its database server often falls back to SQLite.
func (p *planner) isUpgradeOnData(s spec.Service, old *state.Container) bool {
	if s.Consent.EmptyVolumes || s.Limits.IsReturning {
		return false
	}
	hasData := func(place spec.MountedPlace) bool { return !place.ReadOnly && p.places.isWritten(place) }
	settled := p.facts.Record.Settled[s.Name].Digest
	if isChanged := !old.Image.Is(s.Image) || settled != "" && settled != s.Digest; isChanged {
		return slices.ContainsFunc(lists.FlatMap(p.request.Services, p.places.of), hasData)
	}
	return slices.ContainsFunc(p.places.of(s), func(place spec.MountedPlace) bool {
		return hasData(place) && !slices.Contains(old.Targets, place.Target)
	})
}

// canFill reports whether a mount can get the files that it would hide, without harm to any others.
func (p *planner) canFill(s spec.Service, m spec.Mount, old *state.Container) bool {
	isForData := m.Kind == spec.Named && !m.IsSystem && !m.ReadOnly && len(s.Data) > 0 && !project.IsScratchPath(m.Target)
	isInOldLayer := !slices.ContainsFunc(old.Targets, func(target string) bool { return spec.IsBelow(target, m.Target) })
	isEmpty := !p.places.isWritten(m.MountedPlace) && !s.Consent.Arriving
	isRemote := slices.ContainsFunc(s.Volumes, func(v spec.Resource) bool { return v.Name == m.Volume && v.IsMountedOnUse() })
	hasOtherWriter := slices.ContainsFunc(p.request.Services, func(other spec.Service) bool {
		return other.Name != s.Name && writes(p.places.of(other), m.MountedPlace)
	})
	isDisposable := slices.ContainsFunc(s.Disposable, func(name string) bool { return spec.IsBelow(name, m.Target) })
	return isForData && isInOldLayer && isEmpty && !shipsFiles(s, m) && !isRemote && !hasOtherWriter && !isDisposable
}
