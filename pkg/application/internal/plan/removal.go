package plan

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file removes what is no longer needed. That is never a volume, or a file that a service has written.

// remove adds an operation to Prepare.
func (p *planner) remove(some state.Containers) {
	if len(some) == 0 {
		return
	}
	p.Prepare = append(p.Prepare, Remove{some})
	p.containers = p.containers.Where(func(c *state.Container) bool { return !slices.Contains(some, c) })
}

// removeUnwanted comes before the updates, which may need the ports of the services that go.
func (p *planner) removeUnwanted() {
	for _, c := range p.facts.Containers {
		s, isWanted := p.Find(c.Service)
		own := p.containers.Of(c.Service)
		switch {
		case len(own) == 0:
		case isWanted:
			isFailedMigration := s.Once && p.goesBack() && len(p.migrating.Of(s.Name)) == 0 && !p.hasCompleted(s)
			if isFailedMigration {
				p.noteFailure(s.Name)
				p.remove(own)
			}
		case p.isProtected(c.Service):
			p.postpone()
		default:
			p.Prepare = append(p.Prepare, Stop{p.oneOffs(c.Service)})
			p.remove(own)
			p.showRemoval(c.Service)
			p.checkClients(c.Service)
		}
	}
	for name := range p.Record.Data { // which also has those that had a consent, and never started
		run := p.Record.Runs[name]
		run.HasLeft = run.HasLeft || !p.Includes(name)
		p.Record.Runs[name] = run
	}
	if !slices.ContainsFunc(p.Services, p.changes) {
		return
	}
	for name, d := range p.Record.Data {
		if !p.Includes(name) && d.SettledIn == "" {
			d.SettledIn = p.Document
			p.Record.Data[name] = d
		}
	}
}

// keepsContainers reports whether a stopped service keeps its containers, and so the files that are in no mount, as with
// `docker compose stop`. A standby does not, because its unit could start the container again.
func (p *planner) keepsContainers(s spec.Service) bool {
	own := p.containers.Of(s.Name)
	mustGo := func(c *state.Container) bool { return c.HasLock || !c.HasStarted || !c.Image.Is(s.Image) }
	return s.IsStopped() && len(own) > 0 && s.Consent == project.Consent{} && !slices.ContainsFunc(own, mustGo)
}

// stopOnly is the whole update of a service that keepsContainers.
func (p *planner) stopOnly(s spec.Service) {
	active := p.containers.Of(s.Name).Active()
	step := project.Step{Action: project.Keep, Data: p.describeData(s)}
	switch {
	case len(active) == 0:
	case p.isProtected(s.Name):
		p.postpone()
	default:
		step.Action, step.Downtime = project.Scale, true
		p.Prepare = append(p.Prepare, Stop{active})
	}
	p.show(s.Name, step, spec.AtOnce)
}

// checkClients warns of the services whose depends_on follows a rename, while their settings do not.
func (p *planner) checkClients(removed string) {
	if slices.ContainsFunc(p.Services, func(s spec.Service) bool { return hasName(s, removed) }) {
		return
	}
	dependsOnIt := func(s spec.Service) bool {
		return slices.ContainsFunc(s.Dependencies, func(d spec.Dependency) bool { return d.Name == removed })
	}
	for _, s := range p.Services {
		old := p.facts.Parts[p.Record.Runs[s.Name].Part]
		if p.changes(s) && dependsOnIt(old) && !dependsOnIt(s) && old.Digest == s.Digest {
			p.warnf(s.Name, "has depended on service %s, which is removed, and keeps its settings; make sure that they no longer name that host", removed)
		}
	}
}

func (p *planner) showRemoval(service string) {
	step := project.Step{Action: project.Remove, Downtime: true}
	for _, place := range p.Record.Data[service].Places {
		step.Data = append(step.Data, p.describe(p.facts.Definition(service), place))
	}
	p.show(service, step, spec.AtOnce)
}

// takeDown is for a node that runs no service of the group.
func (p *planner) takeDown() {
	if p.outlastsMigrations() {
		return
	}
	clear(p.Record.KeptParts)
	for _, n := range p.facts.Networks {
		neighbour, isOfGroup := p.facts.Neighbours[n.Project]
		isOrphan := isOfGroup && len(neighbour.Services) == 0 && !neighbour.IsUnreadable
		stayedForUs := isOrphan && len(attached(p.facts.Containers, n)) > 0
		if (n.Project == p.facts.Local.Group || stayedForUs) && len(p.guestsOn(n)) == 0 {
			p.Finish = append(p.Finish, RemoveNetwork{n, true})
		}
	}
	// After a failed first deploy, or a turn that only stops services, the next one needs the images.
	isDeleted := p.Document == "" && (p.Purpose == spec.Trial || p.Purpose == spec.Repair)
	if isDeleted {
		p.Finish = append(p.Finish, p.forgetImages(0))
	}
	p.Finish = append(p.Finish, Sweep{}, Undefine{})
}

// noteImages moves the document to the end of the record's, and adds the services' images to it.
func (p *planner) noteImages() {
	var names []string
	for _, s := range p.Services {
		for _, image := range s.Images {
			names = append(names, image.Pinned)
		}
	}
	var history []state.DocumentImages
	for _, d := range p.Record.Images {
		if d.Document == p.Document {
			names = append(names, d.Images...)
		} else {
			history = append(history, d)
		}
	}
	slices.Sort(names)
	p.Record.Images = append(history, state.DocumentImages{Document: p.Document, Images: slices.Compact(names)})
}

// forgetImages removes those that neither the last documents nor other groups use.
func (p *planner) forgetImages(documents int) (op RemoveImages) {
	split := max(0, len(p.Record.Images)-documents)
	old, kept := p.Record.Images[:split], p.Record.Images[split:]
	inUse := slices.Clip(kept)
	for _, n := range p.facts.Neighbours {
		if n.IsUnreadable {
			return op
		}
		inUse = append(inUse, n.Record.Images...)
	}
	isNeeded := func(name string) bool {
		isSame := func(other string) bool { return spec.Image{Name: name}.Is(spec.Image{Name: other}) }
		return slices.ContainsFunc(inUse, func(d state.DocumentImages) bool { return slices.ContainsFunc(d.Images, isSame) })
	}
	var pending []state.DocumentImages
	for _, d := range old {
		d.Images = state.Without(d.Images, isNeeded)
		if len(d.Images) > 0 {
			pending, op.Names = append(pending, d), append(op.Names, d.Images...)
		}
	}
	p.Record.Images = append(pending, kept...)
	return op
}
