package decide

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A removalPlanner removes what is no longer needed. It never removes a volume, or a file that a service has written.
type removalPlanner struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	report     *report
	containers *containerView
	ops        *operationList
	comparison *comparer
	migrations *migrationGuard
	networks   *networkPlanner
	images     *imagePlanner
	steps      *stepWriter
}

// removeUnwanted comes before the updates, which may need the ports of the services that go.
func (p *removalPlanner) removeUnwanted() {
	for _, c := range p.facts.Containers {
		s, isWanted := p.request.Find(c.Service)
		own := p.containers.remaining.Of(c.Service)
		switch {
		case len(own) == 0:
		case isWanted:
			isFailedMigration := s.Once && p.request.goesBack() && len(p.migrations.running.Of(s.Name)) == 0 && !p.comparison.hasCompleted(s)
			if isFailedMigration {
				p.migrations.noteFailure(s.Name)
				p.ops.remove(own)
			}
		case p.migrations.isProtected(c.Service):
			p.migrations.postpone()
		default:
			p.ops.prepare = append(p.ops.prepare, Stop{p.containers.oneOffs(c.Service)})
			p.ops.remove(own)
			p.showRemoval(c.Service)
			p.checkClients(c.Service)
		}
	}
	for name := range p.record.Data { // which also has the services that had a consent, and never started
		run := p.record.Runs[name]
		run.HasLeft = run.HasLeft || !p.request.Includes(name)
		p.record.Runs[name] = run
	}
	if !slices.ContainsFunc(p.request.Services, p.request.changes) {
		return
	}
	for name, d := range p.record.Data {
		if !p.request.Includes(name) && d.SettledIn == "" {
			d.SettledIn = p.request.Document
			p.record.Data[name] = d
		}
	}
}

// keepsContainers reports whether a stopped service keeps its containers, and so the files that are in no mount, as with
// `docker compose stop`. A standby does not, because its unit could start the container again.
func (p *removalPlanner) keepsContainers(s spec.Service) bool {
	own := p.containers.remaining.Of(s.Name)
	mustGo := func(c *state.Container) bool { return c.HasLock || !c.HasStarted || !c.Image.Is(s.Image) }
	return s.IsStopped() && len(own) > 0 && s.Consent == project.Consent{} && !slices.ContainsFunc(own, mustGo)
}

// stopOnly is the whole update of a service that keepsContainers.
func (p *removalPlanner) stopOnly(s spec.Service) {
	active := p.containers.remaining.Of(s.Name).Active()
	step := project.Step{Action: project.Keep, Data: p.steps.describeData(s)}
	switch {
	case len(active) == 0:
	case p.migrations.isProtected(s.Name):
		p.migrations.postpone()
	default:
		step.Action, step.Downtime = project.Scale, true
		p.ops.prepare = append(p.ops.prepare, Stop{active})
	}
	p.steps.show(s.Name, step, spec.AtOnce)
}

// checkClients warns of the services whose depends_on follows a rename, while their settings do not.
func (p *removalPlanner) checkClients(removed string) {
	if slices.ContainsFunc(p.request.Services, func(s spec.Service) bool { return hasName(s, removed) }) {
		return
	}
	for _, s := range p.request.Services {
		old := p.facts.Definitions[p.record.Runs[s.Name].DefinitionID]
		if p.request.changes(s) && old.DependsOn(removed) && !s.DependsOn(removed) && old.Digest == s.Digest {
			p.report.warnf(s.Name, "has depended on service %s, which is removed, and keeps its settings; make sure that they no longer name that host", removed)
		}
	}
}

func (p *removalPlanner) showRemoval(service string) {
	step := project.Step{Action: project.Remove, Downtime: true}
	for _, place := range p.record.Data[service].Places {
		step.Data = append(step.Data, p.steps.describe(p.facts.Definition(service), place))
	}
	p.steps.show(service, step, spec.AtOnce)
}

// takeDown is for a node that runs no service of the group.
func (p *removalPlanner) takeDown() {
	if p.migrations.outlastsMigrations() {
		return
	}
	clear(p.record.KeptDefinitions)
	for _, n := range p.facts.Networks {
		neighbour, isOfGroup := p.facts.Neighbours[n.Project]
		isOrphan := isOfGroup && len(neighbour.Services) == 0 && !neighbour.IsUnreadable
		stayedForUs := isOrphan && len(attached(p.facts.Containers, n)) > 0
		if (n.Project == p.facts.Local.Group || stayedForUs) && len(p.networks.guestsOn(n)) == 0 {
			p.ops.finish = append(p.ops.finish, RemoveNetwork{n, true})
		}
	}
	// After a failed first deploy, or a turn that only stops services, the next turn needs the images.
	isDeleted := p.request.Document == "" && (p.request.Purpose == spec.Trial || p.request.Purpose == spec.Repair)
	if isDeleted {
		p.ops.finish = append(p.ops.finish, p.images.forgetImages(0))
	}
	p.ops.finish = append(p.ops.finish, Sweep{}, Undefine{})
}
