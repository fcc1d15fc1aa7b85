package decide

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A group can adopt a project that `docker compose up` runs, or a group that was deleted: the donor. Nothing is
// copied. The donor's places enter the record as if the group's services had written them, and from then on stand for
// the volumes and relative directories that the services have at the same targets.

// An adoptionPlanner gives the services their donor's places.
type adoptionPlanner struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	report     *report
	containers *containerView
	renames    *renameFinder
	files      *fileGuard
}

// byHand returns the containers that `docker compose up` has made for the group's name, or for the adopted project.
func (p *adoptionPlanner) byHand(adopted string) state.Containers {
	return p.facts.Others.Where(func(c *state.Container) bool {
		return c.IsByHand() && p.containers.isOfProject(c, adopted)
	})
}

// donors returns the containers whose place a service takes.
func (p *adoptionPlanner) donors(s spec.Service) state.Containers {
	return p.byHand(s.Consent.Adopt).Of(s.Name)
}

// nameConflict completes the sentence "service NAME ...", or returns "". A container that somebody has put in the
// place of a deployed container is no conflict, and is replaced again.
func (p *adoptionPlanner) nameConflict(s spec.Service) string {
	name, strangers := p.facts.Local.Group, p.byHand("")
	_, hasRun := p.facts.Record.Data[s.Name]
	isDeployed := p.facts.IsDefined && (hasRun || len(strangers.Of(s.Name)) == 0)
	if len(strangers) == 0 || isDeployed || s.Consent.Adopt == name {
		return ""
	}
	return fmt.Sprintf("finds a Compose project named %s that is not the group's; take it over with all its data by --adopt %[1]s, or give the group another name", name)
}

func (p *adoptionPlanner) adopt() {
	for _, s := range p.request.Services {
		if text := p.nameConflict(s); text != "" && p.request.checks(s) {
			p.report.refusef(s.Name, "%s", text)
			return
		}
		if s.Consent.Adopt != "" {
			p.adoptService(s, s.Consent.Adopt)
		}
	}
	for _, s := range p.request.Services {
		p.checkProjectMounts(s)
		p.checkFormerProject(s)
		for _, m := range s.Mounts {
			place, isAdopted := p.record.Adopted[m.Location]
			_, exists := p.facts.Volumes[place.Volume]
			switch {
			case !isAdopted:
			case place.Volume != "" && !exists && s.Consent.EmptyVolumes:
				delete(p.record.Adopted, m.Location)
			case !p.request.checks(s), m.ReadOnly, !slices.ContainsFunc(s.Files, func(f project.File) bool { return f.Path == m.Shipped && !f.Mode.IsDir() }):
			default:
				p.checkAdoptedFile(s, m, place)
			}
		}
	}
}

func (p *adoptionPlanner) adoptService(s spec.Service, from string) {
	theirs, found := p.facts.Donor.Data[s.Name]
	own, run := p.record.Data[s.Name], p.record.Runs[s.Name]
	abandoned := slices.IndexFunc(own.Places, func(place spec.MountedPlace) bool {
		return p.facts.Written[place.Location] && !theirs.Has(place.Location)
	})
	switch {
	case len(p.facts.Neighbours[from].Services) > 0 && !p.request.Preview: // a rename asks BEFORE it stops that group
		p.report.refusef(s.Name, "cannot be taken from group %s, which the node still runs; 'appctl rm -p %[1]s' stops it, and keeps its data", from)
		return
	case run.AdoptedFrom == from && len(p.donors(s)) == 0: // in an earlier trial
		return
	case !found:
		p.adoptUnrecorded(s, from)
		p.checkNothingToAdopt(s, from)
		return
	case abandoned >= 0 && !s.Consent.EmptyVolumes:
		p.report.refusef(s.Name, "would get the data of %s instead of what it wrote to %s; leave out --adopt, or give that up with --empty-volumes %s", from, own.Places[abandoned], s.Name)
		return
	}
	for _, place := range theirs.Places {
		m, _ := s.MountAt(place.Target)
		isNamedByProject := m.Shipped != "" || m.Volume != ""
		mayHaveData := p.facts.Written[place.Location] || place.Volume != "" || len(p.donors(s).Active()) > 0 && !shipsFiles(s, m) // which Confirm looks at again
		switch {
		case place.IsAnonymous():
			p.renames.handOverVolumes(p.facts.Donor.Volumes[s.Name], s.Name, place.Target)
		case isNamedByProject && mayHaveData && m.Location != place.Location:
			p.record.Adopted[m.Location] = place
			p.checkAdoptedDirectory(s, m, place)
			p.report.warnf(s.Name, "uses %s for %s from now on, with the files that it has; do not delete that", place, m.MountedPlace)
		}
		p.record.Writers[place.Location] = p.facts.Donor.Writers[place.Location]
	}
	p.record.Data[s.Name] = state.Data{Repository: theirs.Repository, Places: theirs.Places, Targets: theirs.Targets, Deleted: theirs.Deleted, Writable: own.Writable}
	theirRun := p.facts.Donor.Runs[s.Name]
	run.AdoptedFrom, run.Images, run.KeepsImage = from, theirRun.Images, theirRun.KeepsImage
	p.record.Runs[s.Name] = run
	p.adoptUnrecorded(s, from)
	for _, c := range p.byHand(from) {
		if !p.request.Includes(c.Service) && !p.request.Partial {
			p.report.warnf(c.Service, "of the project %s is not adopted, and its container %s stays", from, c.Name)
		}
	}
}

// adoptUnrecorded is for the places that no container of the donor shows as its data: a job's places, and the places that
// are only read.
func (p *adoptionPlanner) adoptUnrecorded(s spec.Service, from string) {
	for _, m := range s.Mounts {
		_, isAdopted := p.record.Adopted[m.Location]
		place, found := p.counterpart(s, m, from)
		if found && !isAdopted && place.Location != m.Location && !p.facts.Written[m.Location] {
			p.record.Adopted[m.Location] = place
			p.report.warnf(s.Name, "uses %s for %s from now on; do not delete that", place, m.MountedPlace)
		}
	}
}

// counterpart returns what the donor has for a mount.
func (p *adoptionPlanner) counterpart(s spec.Service, m spec.Mount, from string) (spec.MountedPlace, bool) {
	for _, place := range p.facts.Donor.Claims[s.Name].Places {
		if m.Shipped != "" && s.Replicas == 0 && place.Target == m.Target {
			return place, true
		}
	}
	if m.Shipped != "" && m.ReadOnly && !shipsFiles(s, m) {
		return p.readDirectory(s, m, from)
	}
	key, isNamedByProject := strings.CutPrefix(m.Volume, p.facts.Local.Group+"_")
	if !isNamedByProject {
		return spec.MountedPlace{}, false
	}
	name := from + "_" + key
	location := spec.VolumeLocation(name, m.Subpath)
	if place, isAdopted := p.facts.Donor.Adopted[location]; isAdopted {
		return place, true
	}
	volume := p.facts.Volumes[name]
	place := spec.MountedPlace{Target: m.Target, Source: volume.Mountpoint, Volume: name, Subpath: m.Subpath, Location: location}
	place.Path = path.Join(volume.Path, m.Subpath)
	return place, volume.Project == from
}

// readDirectory is counterpart for a relative mount that only the node has files for, such as a library of music.
func (p *adoptionPlanner) readDirectory(s spec.Service, m spec.Mount, from string) (spec.MountedPlace, bool) {
	for location, place := range p.facts.Donor.Adopted {
		if strings.HasSuffix(location, "/"+path.Join(from, project.FilesDir, m.Shipped)) {
			return place, true
		}
	}
	return p.facts.ReadByDonor(s, m)
}

// planTakeover removes the donor's containers. Their places are in the record by then.
func (p *adoptionPlanner) planTakeover(u *Update) {
	s := u.Service
	donors := p.donors(s)
	if len(donors) == 0 {
		return
	}
	u.Obstacle = cmp.Or(u.Obstacle, p.nameConflict(s))
	u.Remove = slices.Concat(u.Remove, donors)
	u.Step.Action, u.Step.Downtime = project.Adopt, len(donors.Active()) > 0
	if s.Consent.Adopt != "" {
		u.Step.Irreversible = "a revert brings back the container of " + s.Consent.Adopt + " without the files that are in none of its mounts"
	}
}

// forgetAdoptions is for a failed trial whose donor still has its container, or has it again. The data stays that container's.
func (p *adoptionPlanner) forgetAdoptions() {
	for name, run := range p.record.Runs {
		if run.AdoptedFrom == "" || p.request.Includes(name) || len(p.byHand(run.AdoptedFrom).Of(name)) == 0 {
			continue
		}
		p.record.Runs[name], p.record.Data[name], p.record.Volumes[name] = state.Run{}, state.Data{}, state.Volumes{}
		remaining := slices.Collect(maps.Values(p.record.Data))
		maps.DeleteFunc(p.record.Adopted, func(_ string, place spec.MountedPlace) bool {
			return !slices.ContainsFunc(remaining, func(d state.Data) bool { return d.Has(place.Location) })
		})
	}
}

// WithAdopted returns a service with the adopted places that stand for its mounts.
func WithAdopted(r spec.Request, record state.Record, s spec.Service) spec.Service {
	for _, m := range s.Mounts {
		innermost := spec.Innermost(maps.Keys(record.Adopted), m.Location)
		if innermost == "" {
			continue
		}
		hasWriter := isMounted(r.Services, func(other spec.Mount) bool { return !other.ReadOnly && other.Location == m.Location })
		if isConfig := !hasWriter && shipsFiles(s, m); isConfig {
			continue
		}
		rest, _ := spec.Below(innermost, m.Location)
		place := record.Adopted[innermost].Inside(rest)
		place.Target, place.ReadOnly = m.Target, m.ReadOnly
		s = s.Redirect(place)
	}
	return s
}

// shipsFiles does not count the files that only keep a directory in Git.
func shipsFiles(s spec.Service, m spec.Mount) bool {
	return slices.ContainsFunc(s.Files, func(f project.File) bool {
		isPlaceholder := slices.Contains([]string{".gitkeep", ".keep", ".gitignore"}, path.Base(f.Path))
		return spec.IsBelow(m.Shipped, f.Path) && !f.Mode.IsDir() && !isPlaceholder
	})
}
