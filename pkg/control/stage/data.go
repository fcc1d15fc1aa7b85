package stage

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// where returns the services of a revision that meet a condition.
func (r Revision) where(meets func(Service) bool) (set project.Set) {
	for i, s := range r.Services {
		if meets(s) {
			set |= 1 << i
		}
	}
	return set
}

// heirs returns the services that may be what an earlier revision had under this or another name.
func (r Revision) heirs(from Revision, old Service) project.Set {
	if i := r.index(old.Name); i >= 0 {
		return 1 << i
	}
	added := r.where(func(s Service) bool { return !from.has(s.Name) })
	sharing := added & r.where(func(s Service) bool {
		return slices.ContainsFunc(s.Data, func(data string) bool { return slices.Contains(old.Data, data) })
	})
	if sharing != 0 {
		return sharing
	}
	// Its volume may have another name too, or be its first.
	return added & r.where(func(s Service) bool {
		isAlike := old.pinned() || s.Image == old.Image
		return s.pinned() && isAlike
	})
}

// movedFrom reports whether an earlier version of the service may run on another node than the node with its data.
// A version that had no data may run on any node.
func (s Service) movedFrom(old Service) bool { return s.pinned() && s.DataNode != old.DataNode }

// outgrowing returns the heirs of a service that write to a place which it does not see.
func (r Revision) outgrowing(from Revision, old Service) project.Set {
	return r.heirs(from, old) & r.where(func(s Service) bool {
		return s.movedFrom(old) || slices.ContainsFunc(s.Data, func(data string) bool { return !slices.Contains(old.Data, data) })
	})
}

// movedServices returns the services that get a turn of their own.
func (c Change) movedServices() (moved project.Set) {
	for _, old := range c.Stable.Services {
		hasNoOtherNode := !old.pinned() && len(c.Nodes) == 1
		if !hasNoOtherNode {
			moved |= c.Goal.heirs(c.Stable, old) & c.Goal.where(func(s Service) bool { return s.movedFrom(old) })
		}
	}
	return moved
}

// Outgrown returns the services of the stable revision that would lose data if they came back after
// the goal had run, or after some revisions in between that have.
func (c Change) Outgrown(between ...Revision) (names []string) {
	for _, old := range c.Stable.Services {
		if c.Goal.outgrowing(c.Stable, old) != 0 || c.outgrownBetween(old, between) {
			names = append(names, old.Name)
		}
	}
	return names
}

func (c Change) outgrownBetween(old Service, between []Revision) bool {
	if c.Goal.heirs(c.Stable, old) != 0 && c.Goal.outgrowing(c.Stable, old) == 0 {
		return false // the operator has chosen the old data
	}
	return slices.ContainsFunc(between, func(r Revision) bool { return r.outgrowing(c.Stable, old) != 0 })
}

// Wrote reports whether a service may have written to a place that the stable revision does not give
// it: under the goal, or under some revisions in between that have run. The caller must remember a
// yes, because a node forgets what it has run.
func (p Plan) Wrote(between ...Revision) bool {
	var ran project.Set
	for _, n := range p.Nodes {
		ran |= p.Goal.in(n.Held) | p.Goal.in(n.Trying) | p.Goal.in(n.Failed)
	}
	return slices.ContainsFunc(p.Stable.Services, func(old Service) bool {
		return ran&p.Goal.outgrowing(p.Stable, old) != 0 || p.outgrownBetween(old, between)
	})
}

// HasGoneBack reports whether the services that may have written to new places run the stable revision again, because
// their own turns have failed. The revert on a node keeps each such place that has any.
func (p Plan) HasGoneBack(between ...Revision) bool {
	var outgrowing, reverted project.Set
	for i, old := range p.Stable.Services {
		heirs := p.Goal.outgrowing(p.Stable, old)
		isElsewhere := heirs != 0 && !p.Goal.has(old.Name) || heirs&p.moved != 0 // under another name, or on another node
		losesItsLock := heirs != 0 && old.Lock != ""                             // what the node keeps would run beside a standby
		wasAbsent := slices.ContainsFunc(p.Nodes, func(n Node) bool {            // so the node had nothing to go back to
			return p.Goal.in(n.Failed)&heirs != 0 && !p.Stable.in(n.Held).Has(i) && !n.Held.Keeps(old.DefinitionID)
		})
		if isElsewhere || losesItsLock || wasAbsent || p.outgrownBetween(old, between) {
			return false
		}
		outgrowing |= heirs
	}
	for _, n := range p.Nodes {
		failed := p.Goal.in(n.Failed) & outgrowing
		stillHas := (p.Goal.in(n.Held) | p.Goal.in(n.Trying)) & outgrowing
		if stillHas != 0 || failed != 0 && !n.Online {
			return false
		}
		reverted |= failed
	}
	return reverted != 0
}
