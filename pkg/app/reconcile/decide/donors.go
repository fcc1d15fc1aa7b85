package decide

import (
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// A donorPlanner gives a project of `docker compose up` its containers back when its adoption fails.
type donorPlanner struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	report     *report
	containers *containerView
	ops        *operationList
	migrations *migrationGuard
	stops      *stopQueue
	adoption   *adoptionPlanner

	returning []state.Donor
}

// donorPatience is how long a rollout may still fail on another node. A service that leaves later has moved, and its
// donor must not start on what it leaves.
const donorPatience = 2 * time.Hour

// noteDonors records the containers that a trial is about to replace, and forgets them once the adoption has lasted.
func (p *donorPlanner) noteDonors() {
	donors := state.Without(p.record.Trial.Donors, func(d state.Donor) bool {
		return p.request.Includes(d.Service) && (p.request.Purpose == spec.Repair || p.request.goesBack())
	})
	for _, s := range p.request.Services {
		for _, c := range p.adoption.donors(s) {
			if s.Consent.Adopt != "" && !slices.ContainsFunc(donors, func(d state.Donor) bool { return d.Name == c.Name }) {
				donors = append(donors, state.Donor{Name: c.Name, Service: s.Name, Image: c.Image, WasActive: c.IsActive, Inspected: c.Inspected, Taken: p.facts.Now})
			}
		}
	}
	p.record.Trial.Donors = donors
}

// findReturning decides which donors come back. It has their successors stopped first, to see what the successors have written.
func (p *donorPlanner) findReturning() {
	for _, d := range p.record.Trial.Donors {
		if !p.request.goesBack() || p.request.Includes(d.Service) || p.facts.Now.Sub(d.Taken) > donorPatience {
			continue
		}
		successors := p.containers.activeOf(d.Service)
		switch {
		case len(successors) > 0:
			p.stops.awaitsStop(successors)
		case p.isConverted(d):
			p.report.notef(d.Service, "does not get its container %s back, because another image has written to its data; deploy a corrected revision with that image", d.Name)
		default:
			p.returning = append(p.returning, d)
		}
	}
}

func (p *donorPlanner) isConverted(d state.Donor) bool {
	return slices.ContainsFunc(p.record.Data[d.Service].Places, func(place spec.MountedPlace) bool {
		return p.facts.Written[place.Location] && slices.ContainsFunc(p.record.Writers[place.Location], func(h state.History) bool {
			return h.Service == d.Service && !h.Image.Is(d.Image) && !h.IsUntouched(p.facts.Stamps[place.Location])
		})
	})
}

// reinstate waits until all successors are at rest, so that the donors start in the order of their dependencies.
func (p *donorPlanner) reinstate() {
	if len(p.stops.unsettled) > 0 || len(p.migrations.running) > 0 || len(p.returning) == 0 {
		return
	}
	p.ops.remove(p.containers.remaining.Where(func(c *state.Container) bool { return !p.request.Includes(c.Service) })) // any of these containers may have a donor's port
	for _, d := range p.returning {
		p.ops.prepare = append(p.ops.prepare, Reinstate{d})
	}
}
