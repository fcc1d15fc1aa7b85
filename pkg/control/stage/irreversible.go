package stage

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is about the steps that cannot be undone: a migration, and another image on existing data.

// upgrading returns the services that run another image on data that a service of an earlier revision has written.
func (r Revision) upgrading(from Revision) (set project.Set) {
	for _, old := range from.Services {
		set |= r.heirs(from, old) & r.where(func(s Service) bool {
			sharesData := slices.ContainsFunc(s.Data, func(data string) bool { return slices.Contains(old.Data, data) })
			return sharesData && !s.Once && s.Content != old.Content
		})
	}
	return set
}

func (r Revision) irreversible(from Revision) project.Set {
	return r.upgrading(from) | r.where(func(s Service) bool { return s.Once })
}

// withDependents adds to some services all that depend on them.
func (r Revision) withDependents(set project.Set) project.Set {
	for i := range r.Services {
		if r.withDependencies(1<<i)&set != 0 {
			set |= 1 << i
		}
	}
	return set
}

func (r Revision) names(set project.Set) (names []string) {
	for i, s := range r.Services {
		if set.Has(i) {
			names = append(names, s.Name)
		}
	}
	return names
}

// lacksElsewhere reports whether a node that is up, other than n, has still to get one of some services.
func (p Plan) lacksElsewhere(n Node, services project.Set) bool {
	return services&p.lagging != 0 && slices.ContainsFunc(p.Nodes, func(other Node) bool {
		isOther := other.Facts[project.NameLabel] != n.Facts[project.NameLabel]
		return isOther && other.Online && services&p.Goal.assignedTo(other)&^p.Goal.in(other.Held) != 0
	})
}

// neededEarly returns the services with new images, while another node has an irreversible step to take. A pull can fail harmlessly.
func (p Plan) neededEarly(n Node) project.Set {
	if len(p.Stable.Services) == 0 || !p.lacksElsewhere(n, p.irreversible) {
		return 0
	}
	return p.Goal.where(func(s Service) bool {
		return !slices.ContainsFunc(p.Stable.Services, func(old Service) bool { return old.Content == s.Content })
	})
}

// deferred returns the irreversible steps, while other nodes have something left to do that can fail harmlessly.
// A node puts its own steps in that order itself.
func (p Plan) deferred(n Node) project.Set {
	if p.irreversible&p.Goal.assignedTo(n) == 0 || len(p.Stable.Services) == 0 {
		return 0
	}
	harmless := p.changed() &^ p.Goal.withDependents(p.irreversible|p.moved)
	isPulling := slices.ContainsFunc(p.Nodes, func(other Node) bool { return p.toFetch(other) != 0 })
	if isPulling || p.lacksElsewhere(n, harmless) {
		return p.irreversible
	}
	return 0
}

// TakesIrreversibleStep reports whether a node's turn has an irreversible step, for whichever revision.
func (c Change) TakesIrreversibleStep(n Node) bool {
	return slices.ContainsFunc(c.History, func(r Revision) bool {
		starting := r.in(n.Trying) &^ r.in(n.Held)
		return starting != 0 && starting&r.irreversible(c.Stable) != 0
	})
}

// Upgraded returns the services whose data may have got another image than the stable revision's on a node: under the goal,
// or under some revisions in between.
func (c Change) Upgraded(n Node, between ...Revision) (names []string) {
	for _, r := range append(slices.Clip(between), c.Goal) {
		has := r.in(n.Held) | r.in(n.Trying)
		if n.Held.Partial && r.Document != n.Held.Document && r.Document != c.Goal.Document {
			has = r.assignedTo(n) // a partial turn has left them as they were
		}
		names = append(names, r.names(has&r.upgrading(c.Stable))...)
	}
	return names
}

// Migrated returns the services of the goal that have run once on a node.
func (c Change) Migrated(n Node) []string {
	return c.Goal.names(c.Goal.in(n.Held) & c.Goal.where(func(s Service) bool { return s.Once }))
}
