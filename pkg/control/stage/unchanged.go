package stage

import (
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is about the services that a revision leaves as they are. They cost no turn's time, and must not suffer.

// differing returns the services that a node would start anew if it had these of another revision.
func (r Revision) differing(from Revision, had project.Set) project.Set {
	return r.where(func(s Service) bool {
		at := from.index(s.Name)
		if at < 0 || !had.Has(at) || s.Once {
			return true
		}
		return s.DefinitionID != from.Services[at].DefinitionID || s.Mode != from.Services[at].Mode
	})
}

func (c Change) changed() project.Set { return c.Goal.differing(c.Stable, ^project.Set(0)) }

// isWitness reports whether nothing changes on a node that has health checks. It notes what works in a turn BEFORE the
// changes, and runs the checks in one AFTER them: by their own intervals, they could fail only when the rollout is done.
func (c Change) isWitness(n Node) bool {
	own, before := c.Goal.assignedTo(n), c.Stable.assignedTo(n)
	hasChecks := own&c.Goal.where(func(s Service) bool { return s.HasCheck }) != 0
	if !n.Online || n.IsSkipped || !hasChecks || own&c.changed() != 0 || !slices.Equal(c.Goal.names(own), c.Stable.names(before)) {
		return false
	}
	return c.Goal.in(n.Held) == own || n.Held == project.AssignmentRef{Document: c.Stable.Document, Services: before}
}

// witnessed returns the services of all witnesses.
func (c Change) witnessed() (set project.Set) {
	for _, n := range c.Nodes {
		if c.isWitness(n) {
			set |= c.Goal.assignedTo(n)
		}
	}
	return set
}

// ChangesNothing reports whether a turn would only give a node's services the goal's document.
func (c Change) ChangesNothing(n Node, next project.AssignmentRef) bool {
	if c.Rolling && c.isWitness(n) && c.Goal.in(next) != 0 {
		return true
	}
	at := slices.IndexFunc(c.History, func(r Revision) bool { return n.Held.IsOf(r.Document) })
	if at < 0 || n.Held.Partial || c.Goal.in(next) == 0 {
		return false
	}
	removes := !next.Partial && len(c.Goal.names(next.Services)) != len(c.History[at].names(n.Held.Services))
	return !removes && next.Services&c.Goal.differing(c.History[at], n.Held.Services) == 0
}

// A Harm is what has stopped working on the nodes since a rollout began.
type Harm struct {
	Ailments []Ailment
	Idle     time.Duration // since the group's last turn
}

// An Ailment is a problem that a node did not have before a rollout.
type Ailment struct {
	Node    string
	Service string // of a Compose project, or "" for any other problem
	Problem string
	IsDown  bool          // the node is
	Age     time.Duration // for which the coordinator has seen it, unless it is of a Service
}

// Suffers reports whether a problem of a node's service counts against the goal. A problem of an old version may pass with its turn.
func (c Change) Suffers(n Node, service string) bool {
	at := c.Goal.index(service)
	isFinal := c.Goal.in(n.Held) | c.Goal.assignedTo(n)&^c.changed()
	return at >= 0 && isFinal.Has(at)
}

// OnlySpreads reports whether a turn changes services, and every change of the goal already runs on some node. Until then,
// a service that suffers may be waiting for the rest.
func (c Change) OnlySpreads(n Node, next project.AssignmentRef) bool {
	var running project.Set
	for _, other := range c.Nodes {
		running |= c.Goal.in(other.Held)
	}
	changing := c.Goal.in(next) & c.changed() &^ c.Goal.in(n.Held)
	return changing != 0 && c.changed()&^running == 0
}
