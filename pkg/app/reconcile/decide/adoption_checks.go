package decide

import (
	"maps"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// This file finds what a service would miss of its donor's files, or of its project's.

// checkNothingToAdopt refuses a service with data if the donor is on another node, or has it under another name.
func (p *adoptionPlanner) checkNothingToAdopt(s spec.Service, from string) {
	mayBeMissed := len(p.facts.Donor.Data) == 0
	for name, d := range p.facts.Donor.Data {
		for _, place := range d.Places {
			_, hasTarget := s.MountAt(place.Target)
			mayBeMissed = mayBeMissed || hasTarget && !p.request.Includes(name) && p.facts.Written[place.Location]
		}
	}
	needsData := len(s.Data) > 0 && s.Replicas > 0 && !s.Once && !s.PerNode && len(p.record.Data[s.Name].Places) == 0
	if mayBeMissed && needsData && !s.Consent.EmptyVolumes {
		p.report.refusef(s.Name, "finds no service of its name in a project %s on this node; correct the name or the node, run 'docker compose up' if the project is down, or start without that data with --empty-volumes %s", from, s.Name)
	}
}

// checkProjectMounts is about the relative mounts that get the project's files, and so lack some of the donor's.
func (p *adoptionPlanner) checkProjectMounts(s spec.Service) {
	mounts := WithAdopted(p.facts.Request, *p.record, s).Mounts
	for _, m := range mounts {
		if m.Shipped == "" || !p.request.checks(s) || p.record.IsAdopted(m.MountedPlace) {
			continue
		}
		if place, found := p.facts.ReadByDonor(s, m); found && p.facts.Unsent[place.Location] != "" {
			p.report.refusef(s.Name, "would no longer see %s, which the project's %s lacks; mount %s by that absolute path, or copy its files into the project",
				p.facts.Unsent[place.Location], m.MountedPlace, place.Source)
		}
		for _, location := range slices.Sorted(maps.Keys(p.record.Adopted)) {
			rest, isInside := spec.Below(m.Location, location)
			place := p.record.Adopted[location]
			if isInside && rest != "" && !slices.ContainsFunc(mounts, func(other spec.Mount) bool { return other.Location == place.Location }) {
				p.report.warnf(s.Name, "does not see the adopted %s in %s; if it needs that, give it a separate mount of %s", place, m.MountedPlace, spec.DescribeShipped(path.Join(m.Shipped, rest)))
			}
		}
	}
}

// checkAdoptedDirectory asks which side is right, because `docker compose up` has left no receipts to tell.
func (p *adoptionPlanner) checkAdoptedDirectory(s spec.Service, m spec.Mount, place spec.MountedPlace) {
	name := p.facts.Differing[place.Location]
	isDecided := slices.ContainsFunc(p.request.Services, func(other spec.Service) bool {
		return shipsFiles(other, m) && (other.Consent.KeepFiles || other.Consent.ReplaceFiles)
	})
	if name != "" && len(p.donors(s)) > 0 && shipsFiles(s, m) && !isDecided {
		p.report.refusef(s.Name, "has used %s, from which the project differs in %s; keep what the node has with --keep-files %s, or overwrite it with --replace-files %[3]s",
			place, spec.DescribeShipped(name), s.Name)
	}
}

// checkAdoptedFile is about a single file that the donor may have written, and that no delivery reaches.
func (p *adoptionPlanner) checkAdoptedFile(s spec.Service, m spec.Mount, place spec.MountedPlace) {
	const text = "has adopted the file %[1]s, and does not get the project's %[2]s; keep the node's with --keep-files %[3]s, " +
		"or take the project's by mounting it with :ro and adding --empty-volumes %[3]s, which deletes nothing"
	isEdited := s.Consent.Adopt == "" && slices.ContainsFunc(p.files.outdatedFiles(s), func(f state.FileMount) bool { return f.Source == m.Shipped })
	if s.Consent.ReplaceFiles || isEdited && !s.Consent.KeepFiles {
		p.report.refusef(s.Name, text, place, m.MountedPlace, s.Name)
		return
	}
	p.report.warnf(s.Name, text, place, m.MountedPlace, s.Name)
}

// checkFormerProject is about a project of the group's name that is down. Only its volumes are left to tell of it.
func (p *adoptionPlanner) checkFormerProject(s spec.Service) {
	isFirstDeploy := len(p.facts.Record.Runs)+len(p.facts.Record.Data) == 0
	findsVolumes := isMounted(p.request.Services, func(m spec.Mount) bool {
		return p.facts.Volumes[m.Volume].Project == p.facts.Local.Group && p.facts.Written[m.Location]
	})
	for _, m := range s.Mounts {
		startsEmpty := m.Shipped != "" && !m.ReadOnly && !p.facts.Written[m.Location]
		if isFirstDeploy && findsVolumes && startsEmpty && s.Consent.Adopt == "" {
			p.report.warnf(s.Name, "does not get the %s of the earlier Compose project whose volumes the node has; to keep that, run 'docker compose up' there and use --adopt %s",
				m.MountedPlace, p.facts.Local.Group)
		}
	}
}
