package stage

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// An instance is a service of another document than the goal's that a node may be running.
type instance struct {
	Service
	// rivals are the services of the goal that must not start while it runs. With any, it is displaced.
	rivals project.Set
}

// instances errs on the side of too many.
func (c Change) instances(n Node) []instance {
	if len(c.Goal.Services) == 0 {
		return nil
	}
	return slices.Concat(c.instancesOf(n, n.Held), c.instancesOf(n, n.Trying))
}

func (c Change) instancesOf(n Node, ref project.AssignmentRef) (all []instance) {
	isProject := ref.Services != 0 || ref.Partial
	if !isProject || ref.Document == c.Goal.Document { // the first turn for a document stops what it displaces
		return nil
	}
	if !slices.ContainsFunc(c.History, func(r Revision) bool { return r.Document == ref.Document }) {
		return c.forgottenInstances(n)
	}
	for _, r := range c.History {
		for i, s := range r.Services {
			fits := s.DataNode == project.DataNode{} || n.is(s.DataNode)
			leftOver := ref.Keeps(s.DefinitionID) && fits // from before a turn that did not change everything
			if r.in(ref).Has(i) || leftOver {
				all = append(all, instance{s, c.rivalsOf(n, r, s)})
			}
		}
	}
	return all
}

// forgottenInstances stands for a document that has left the history. Only what the goal would run
// on the node unchanged is known to be harmless.
func (c Change) forgottenInstances(n Node) (all []instance) {
	own := c.Goal.assignedTo(n)
	for i, s := range c.Goal.Services {
		if own.Has(i) {
			all = append(all, instance{Service: s})
		}
	}
	return append(all, instance{rivals: c.Goal.where(Service.single)})
}

// rivalsOf takes a service that a node has from some revision.
func (c Change) rivalsOf(n Node, from Revision, old Service) project.Set {
	return c.Goal.where(func(next Service) bool {
		var isRival bool
		if next.Name == old.Name {
			shareLock := old.Lock != "" && old.Lock == next.Lock
			replacedInPlace := next.pinned() && n.is(next.DataNode)
			single := old.single() || next.single()
			isRival = single && !shareLock && !replacedInPlace
		} else {
			// Nothing tells a new name from a removal beside an addition.
			mayBeRenamed := !c.Goal.has(old.Name) && !from.has(next.Name)
			getsFirstData := next.pinned() && next.Image == old.Image
			single := old.single() || next.Lock != "" || getsFirstData
			isRival = mayBeRenamed && single
		}
		return isRival || next.misleads(old, from) || old.misleads(next, c.Goal)
	})
}

// misleads reports whether a client of another revision would connect to a service's node at the number that its private
// port had elsewhere. On this node, that number is another group's.
func (s Service) misleads(client Service, of Revision) bool {
	at := of.index(s.Name)
	if at < 0 || s.pinned() && s.DataNode == of.Services[at].DataNode {
		return false
	}
	return slices.ContainsFunc(s.OwnDetours, func(detour string) bool { return !slices.Contains(client.Detours, detour) })
}

// contested returns the services of the goal that have to wait for a node.
func (c Change) contested(n Node) (rivals project.Set) {
	for _, old := range c.instances(n) {
		// A holder that is cut off stops its units before it leaves the queue.
		mayHold := old.Lock != "" && slices.Contains(n.Queues, old.Lock)
		mayRun := n.Online && !c.hasLeft(n, old.Name)
		if mayRun || mayHold {
			rivals |= old.rivals
		}
	}
	return rivals
}

// Prepare returns the turn that comes before all others of a node, if it needs one. That stops its
// displaced instances. In a rollout it first gets the images of their successors, and the nodes that
// have only images to get go first: a pull takes time, and may fail.
func (p Plan) Prepare(n Node) (ref project.AssignmentRef, needed, due bool) {
	ref, needed = p.Stop(n)
	if !p.Rolling || len(n.Bar.Stop) > 0 {
		return ref, needed, true
	}
	ref.Fetches = p.toFetch(n)
	onlyFetches := func(other Node) bool {
		if p.toFetch(other) == 0 {
			return false
		}
		_, stops := p.Stop(other)
		return !stops
	}
	if needed {
		return ref, true, !slices.ContainsFunc(p.Nodes, onlyFetches)
	}
	return ref, ref.Fetches != 0, true
}

func (p Plan) toFetch(n Node) project.Set {
	if !n.Online || len(n.Bar.Stop) > 0 || n.Held.IsOf(p.Goal.Document) {
		return 0
	}
	return p.Goal.assignedTo(n) & (p.waiting | p.neededEarly(n)) &^ p.arriving(n)
}

// Stop returns the assignment that stops the displaced instances of a node, if it may have any.
func (c Change) Stop(n Node) (ref project.AssignmentRef, needed bool) {
	var kept, displaced []string
	for _, old := range c.instances(n) {
		if old.rivals == 0 && !n.Bar.Stops(old.DefinitionID) { // its successor may be on another node that is down
			kept = append(kept, old.DefinitionID)
		} else {
			displaced = append(displaced, old.DefinitionID)
		}
	}
	kept = slices.DeleteFunc(kept, func(definitionID string) bool { return slices.Contains(displaced, definitionID) })
	return project.StopAllBut(c.Goal.Document, kept), len(displaced) > 0
}
