package stage

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Handoff says that a move has stopped some services on their node, which cannot start them again,
// and that their new node has their images. They are down, so their start waits for no other turn to end.
type Handoff struct {
	From, To string
	Services []string
}

// arriving returns the services of the goal that a node gets by the handoff, and has not started yet.
func (c Change) arriving(n Node) project.Set {
	if !c.Rolling || n.Facts[project.NameLabel] != c.Handoff.To {
		return 0
	}
	handed := c.Goal.where(func(s Service) bool { return slices.Contains(c.Handoff.Services, s.Name) })
	return handed & c.Goal.assignedTo(n) &^ c.Goal.in(n.Held)
}

// hasLeft reports whether a service is stopped, and its node is in the turn that takes it away for good.
func (c Change) hasLeft(n Node, service string) bool {
	isSource := n.Facts[project.NameLabel] == c.Handoff.From
	isLosing := n.Leaving || n.Trying.Document == c.Goal.Document
	return isSource && isLosing && slices.Contains(c.Handoff.Services, service)
}

// IsUrgent reports whether a node's next turn belongs to the handoff, and so waits for no slot.
func (c Change) IsUrgent(n Node) bool {
	if n.Facts[project.NameLabel] != c.Handoff.From {
		return c.arriving(n) != 0
	}
	isAwaited := slices.ContainsFunc(c.Nodes, func(other Node) bool { return c.arriving(other) != 0 })
	return isAwaited && !n.Held.IsOf(c.Goal.Document)
}

// withDependencies adds to some services all that they depend on.
func (r Revision) withDependencies(set project.Set) project.Set {
	for i, s := range slices.Backward(r.Services) {
		if set.Has(i) {
			set |= r.where(func(other Service) bool { return slices.Contains(s.After, other.Name) })
		}
	}
	return set
}
