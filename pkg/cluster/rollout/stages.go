package rollout

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file orders the services of a Compose project across nodes. A node whose services wait for
// those of other nodes gets several turns, each with more of its share.

// share returns the services that a node runs.
func (r Revision) share(labels registry.Labels) (set project.Set) {
	if !r.Selector.Matches(labels) {
		return 0
	}
	for i, service := range r.Services {
		if service.Matches(labels) {
			set |= 1 << i
		}
	}
	return set
}

// index returns the position of a service, or -1.
func (r Revision) index(name string) int {
	return slices.IndexFunc(r.Services, func(p project.Placement) bool { return p.Name == name })
}

// documentOf takes what For returns, or what a node holds.
func documentOf(digest string) string { return project.ParseShare(digest).Document }

func leadsTo(digest, goal string) bool {
	return project.ParseShare(digest).LeadsTo(project.ParseShare(goal))
}

// has returns the services that a node has as a revision defines them.
func (n Node) has(group string, r Revision) project.Set {
	if n.Progress == nil {
		return 0
	}
	held := project.ParseShare(n.Progress.Held[group])
	if held.Document != r.Digest {
		return 0
	}
	return held.Services
}

// lagging returns the services of the target that an online node still lacks.
func (s State) lagging(group string) (set project.Set) {
	target := s.Rollouts[group].Target
	for _, n := range s.Nodes {
		if n.Online {
			set |= target.share(n.Labels) &^ n.has(group, target)
		}
	}
	return set
}

// stage returns what a node's next turn in a group brings it to, or false if it has to wait for others.
func (s State) stage(group string, n Node) (digest string, due bool) {
	r := s.Rollouts[group]
	if r.Phase != Rolling || len(r.Target.Services) == 0 {
		return r.Goal().For(n.Labels), true
	}
	own, lagging := r.Target.share(n.Labels), s.lagging(group)
	had := n.has(group, r.Target) & own
	ready := had
	for i, service := range r.Target.Services {
		blocked := slices.ContainsFunc(service.After, func(name string) bool {
			other := r.Target.index(name)
			if other < 0 {
				return false
			}
			if own.Has(other) { // the node starts them in order
				return !ready.Has(other)
			}
			return lagging.Has(other)
		})
		if own.Has(i) && !blocked {
			ready |= 1 << i
		}
	}
	// A service that moves away stops only when it runs on its new nodes.
	handsOver := false
	before := n.has(group, r.Stable)
	if had != 0 { // an earlier turn has left its other services as they were
		before = r.Stable.share(n.Labels)
	}
	for i, old := range r.Stable.Services {
		now := r.Target.index(old.Name)
		moves := before.Has(i) && now >= 0 && !own.Has(now) && old.Home == project.Home{}
		if moves && lagging.Has(now) {
			handsOver = true
		}
	}
	if ready == own && !handsOver {
		return r.Target.For(n.Labels), true
	}
	return project.Share{Document: r.Target.Digest, Services: ready, Partial: true}.String(), ready != had
}

// stranded returns the failure of a service that must run once, and whose node is down. Other
// services may not go on without it.
func (s State) stranded(group string) (Failure, bool) {
	target := s.Rollouts[group].Target
	for i, service := range target.Services {
		if !service.Once || service.Home == (project.Home{}) {
			continue
		}
		for _, n := range s.Nodes {
			inTurn := n.Progress != nil && n.Progress.Turn != nil // which has a deadline
			owes := target.share(n.Labels).Has(i) && !n.has(group, target).Has(i)
			if owes && !n.Online && !inTurn {
				reason := fmt.Sprintf("the node is down, and the service %s has to run on it first", service.Name)
				return Failure{Node: n.Name, Revision: target.Number, Digest: target.For(n.Labels), Reason: reason, Count: 1}, true
			}
		}
	}
	return Failure{}, false
}

// withServices puts back what a coordinator of release 0.3.0 drops when it writes a rollout.
func (r Rollout) withServices(group Group) (next Rollout, changed bool) {
	for _, stored := range group.Revisions {
		for _, copied := range []*Revision{&r.Target, &r.Stable} {
			if stored.Is(*copied) && len(stored.Services) > len(copied.Services) {
				copied.Services, changed = stored.Services, true
			}
		}
	}
	return r, changed
}

// idleService says which service of a revision has no live node, or returns "".
func (s State) idleService(r Revision) string {
	var placed, live project.Set
	for _, n := range s.Nodes {
		placed |= r.share(n.Labels)
		if n.Online {
			live |= r.share(n.Labels)
		}
	}
	for i, service := range r.Services {
		switch {
		case service.Once, live.Has(i):
		case placed.Has(i):
			return fmt.Sprintf("service %s has no live node: all its nodes are down", service.Name)
		case service.Home != project.Home{}:
			return fmt.Sprintf("service %s runs nowhere: its data is on %s, which no longer matches; restore that node's labels, or run 'nodectl group set' with --empty-volumes %[1]s", service.Name, service.Home.Node)
		default:
			return fmt.Sprintf("service %s runs nowhere: no node matches its constraints", service.Name)
		}
	}
	return ""
}
