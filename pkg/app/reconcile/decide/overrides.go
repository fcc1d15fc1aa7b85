package decide

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file warns of an override that has no effect, because its operator probably expects something else of it.

// An override is an option that lifts a guard of the node. --split-data is not among them, because it also decides
// about placement, which a node does not see.
type override struct {
	option string
	of     func(*project.Consent) *bool
	reason string // why it has no effect
}

func overrides() []override {
	return []override{
		{"--empty-volumes", func(c *project.Consent) *bool { return &c.EmptyVolumes },
			"it gives up only data that the service no longer mounts, and empties nothing; to start afresh, mount a volume or a directory with a new name, and give the option again"},
		{"--replace-files", func(c *project.Consent) *bool { return &c.ReplaceFiles }, "no file that the service has written is in the way of the project's"},
		{"--keep-files", func(c *project.Consent) *bool { return &c.KeepFiles }, "the project would overwrite no file that the service has written"},
		{"--share-data", func(c *project.Consent) *bool { return &c.ShareData }, "the service becomes no second writer of any data"},
		{"--downgrade", func(c *project.Consent) *bool { return &c.Downgrade }, "no later image has written to the service's data"},
	}
}

// checkOverrides makes the checks again without each override. An override has no effect if the checks find the same problems.
func (p *planner) checkOverrides() {
	// Only the trial of a move or a restore knows what arrives.
	isTransfer := slices.ContainsFunc(p.request.Services, func(s spec.Service) bool { return s.Consent.Arriving })
	if !p.request.Preview || isTransfer {
		return
	}
	found := p.report.problems
	for _, o := range overrides() {
		given := state.Without(p.request.Services, func(s spec.Service) bool { return !*o.of(&s.Consent) })
		if len(given) == 0 {
			continue
		}
		without := p.problemsWithout(o)
		for _, s := range given {
			mayActElsewhere := p.arrivals.isNewcomer(s) && !slices.ContainsFunc(p.places.of(s), p.places.isWritten)
			if !mayActElsewhere && slices.Equal(problemsOf(s.Name, found), problemsOf(s.Name, without)) {
				p.report.warnf(s.Name, "has %s, which has no effect on this node: %s", o.option, o.reason)
			}
		}
	}
}

func (p *planner) problemsWithout(o override) []project.Problem {
	facts := *p.facts
	facts.Services = slices.Clone(facts.Services)
	for i := range facts.Services {
		*o.of(&facts.Services[i].Consent) = false
	}
	other := newPlanner(&facts)
	other.migrations.find()
	other.resolve()
	other.check()
	return other.report.problems
}

func problemsOf(service string, all []project.Problem) []project.Problem {
	return state.Without(all, func(problem project.Problem) bool { return problem.Service != service })
}
