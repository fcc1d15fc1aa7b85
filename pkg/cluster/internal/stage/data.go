package stage

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// heir returns the position of the service that an earlier revision had under this or another name, or -1.
func (r Revision) heir(from Revision, old Service) int {
	if i := r.index(old.Name); i >= 0 {
		return i
	}
	sharing := slices.IndexFunc(r.Services, func(s Service) bool {
		return !from.has(s.Name) && slices.ContainsFunc(s.Data, func(data string) bool { return slices.Contains(old.Data, data) })
	})
	if sharing >= 0 || !old.pinned() {
		return sharing
	}
	// Its volume may have another name too.
	return slices.IndexFunc(r.Services, func(s Service) bool { return !from.has(s.Name) && s.pinned() })
}

func (s Service) movedFrom(old Service) bool {
	return s.pinned() && old.pinned() && s.Home != old.Home
}

// outgrows reports whether the service writes to a place that an earlier version of it does not see.
func (s Service) outgrows(old Service) bool {
	return s.movedFrom(old) || slices.ContainsFunc(s.Data, func(data string) bool { return !slices.Contains(old.Data, data) })
}

func (c Change) movedServices() (moved project.Set) {
	for _, old := range c.Stable.Services {
		if i := c.Goal.heir(c.Stable, old); i >= 0 && c.Goal.Services[i].movedFrom(old) {
			moved |= 1 << i
		}
	}
	return moved
}

// Outgrown returns the services of the stable revision that would lose data if they came back after
// the goal had run, or after some revisions in between that have.
func (c Change) Outgrown(between ...Revision) (names []string) {
	for _, old := range c.Stable.Services {
		now := c.Goal.heir(c.Stable, old)
		byGoal := now >= 0 && c.Goal.Services[now].outgrows(old)
		if byGoal || c.outgrownBetween(old, between) {
			names = append(names, old.Name)
		}
	}
	return names
}

func (c Change) outgrownBetween(old Service, between []Revision) bool {
	now := c.Goal.heir(c.Stable, old)
	if now >= 0 && !c.Goal.Services[now].outgrows(old) {
		return false // the operator has chosen the old data
	}
	return slices.ContainsFunc(between, func(r Revision) bool {
		i := r.heir(c.Stable, old)
		return i >= 0 && r.Services[i].outgrows(old)
	})
}

// Wrote reports whether a service may have written to a place that the stable revision does not give
// it: under the goal, or under some revisions in between that have run. The caller must remember a
// yes, because a node forgets what it has run.
func (p Plan) Wrote(between ...Revision) bool {
	var confirmed, tried project.Set
	for _, n := range p.Nodes {
		confirmed |= p.Goal.in(n.Held)
		tried |= p.Goal.in(n.Trying) | p.Goal.in(n.Failed)
	}
	// A node that reverts its own trial sees to the data that it has, but knows of no other node's.
	ran := confirmed | tried&p.moved
	return slices.ContainsFunc(p.Stable.Services, func(old Service) bool {
		now := p.Goal.heir(p.Stable, old)
		wrote := now >= 0 && ran.Has(now) && p.Goal.Services[now].outgrows(old)
		return wrote || p.outgrownBetween(old, between)
	})
}
