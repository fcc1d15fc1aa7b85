package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file applies package stage, which orders the services of a Compose project across nodes.

// assignedTo returns the services that a node runs.
func (r Revision) assignedTo(labels registry.Labels) (set project.Set) {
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

// has returns the services that a node has as a revision defines them.
func (n Node) has(group string, r Revision) project.Set {
	if n.Progress == nil {
		return 0
	}
	held := n.Progress.Held[group]
	if held.Document != r.Digest {
		return 0
	}
	return held.Services
}

// A decider makes one decision.
type decider struct {
	State
	known   stage.Known
	plans   map[string]stage.Plan      // by group, as far as they were needed
	sizes   map[string]int             // likewise
	counted map[string][]stage.Ailment // likewise
	waits   map[string]Wait            // by group, the first turn that has not got its permit
}

func (d decider) revision(r Revision) stage.Revision {
	staged, details := stage.Revision{Document: r.Digest, Selector: r.Selector}, d.known.Details[r.Digest]
	for i, placement := range r.Services {
		s := stage.Service{Placement: placement}
		if i < len(details) {
			s.Details = details[i]
			s.Once = s.Once && !s.IsSkipped
		}
		staged.Services = append(staged.Services, s)
	}
	return staged
}

func (d decider) node(group string, n Node) stage.Node {
	staged := stage.Node{Facts: n.Labels, Online: n.Online, Queues: d.known.Queues[n.Name], Bar: d.known.Bars[n.Name][group], IsSkipped: d.skips(group, n)}
	if n.Progress == nil {
		return staged
	}
	staged.Held = n.Progress.Held[group]
	move, inTurn := n.Progress.moveOf(group)
	staged.Trying, staged.Leaving = move.Assignment, inTurn && move.Assignment.IsZero()
	staged.Failed = n.Progress.Failures[group].Assignment
	return staged
}

func (d decider) plan(group string) stage.Plan {
	if p, made := d.plans[group]; made {
		return p
	}
	r := d.Rollouts[group]
	c := stage.Change{Goal: d.revision(r.Goal()), Stable: d.revision(r.Stable), Rolling: r.Phase == Rolling, Handoff: d.known.Handoffs[group]}
	c.History = lists.Map(d.Groups[group].Revisions, d.revision)
	c.Nodes = lists.Map(d.Nodes, func(n Node) stage.Node { return d.node(group, n) })
	d.plans[group] = stage.New(c)
	return d.plans[group]
}

// stage returns what a node's next turn in a group brings it to, or false if it has to wait for others.
func (d decider) stage(group string, n Node) (_ project.AssignmentRef, due bool) {
	r := d.Rollouts[group]
	if len(r.Goal().Services) == 0 {
		return r.Goal().For(n.Labels), r.Phase != Paused && len(d.ailments(group)) == 0
	}
	_, mustStop, _ := d.prepare(group, n)
	ref, due := d.plan(group).Next(d.node(group, n))
	return ref, due && !mustStop && r.Phase != Paused && !d.spreadsHarm(group, n, ref)
}

// prepare is that of the group's plan.
func (d decider) prepare(group string, n Node) (ref project.AssignmentRef, needed, due bool) {
	goal := d.Rollouts[group].Goal()
	if n.Progress == nil || len(goal.Services) == 0 {
		return ref, false, false
	}
	staged := d.node(group, n)
	if staged.Held.Document == goal.Digest && n.Progress.Turn == nil {
		return ref, false, false // which spares an idle group its plan
	}
	return d.plan(group).Prepare(staged)
}

// mustWait reports whether a group has no slot for a node's turn.
func (d decider) mustWait(group string, n Node, busy []registry.Labels) bool {
	limits := pace{Strategy: d.Rollouts[group].Limits().Strategy, size: d.size(group)}
	if limits.hasSlot(n.Labels, busy) {
		return false
	}
	_, hasHandoff := d.known.Handoffs[group]
	return !hasHandoff || !d.plan(group).IsUrgent(d.node(group, n))
}

// bars returns those that a node should have. It gets one while it is down, and keeps it until its turn.
func (d decider) bars(n Node, groups []string) project.Bars {
	bars := project.Bars{}
	for _, group := range groups {
		_, barred := d.known.Bars[n.Name][group]
		if !barred && !d.displacedWhileDown(group, n) {
			continue
		}
		if bar := d.plan(group).Bar(d.node(group, n)); len(bar.Stop) > 0 {
			bars[group] = bar
		}
	}
	return bars
}

func (d decider) displacedWhileDown(group string, n Node) bool {
	if n.Online {
		return false
	}
	_, displaced, _ := d.prepare(group, n)
	return displaced
}

// pausedBefore returns the revisions since the stable one under which services may have written to new places.
func (d decider) pausedBefore(group string) []stage.Revision { return d.sinceStable(group, Paused) }

// sinceStable returns the revisions after the stable one that have ended in one of some phases.
func (d decider) sinceStable(group string, phases ...Phase) (between []stage.Revision) {
	r := d.Rollouts[group]
	for _, old := range d.Groups[group].Revisions {
		if old.Number > r.Stable.Number && slices.Contains(phases, r.History.Earlier[old.Number]) {
			between = append(between, d.revision(old))
		}
	}
	return between
}

// halt returns the rollout of a group after a failure.
func (d decider) halt(group string, f Failure) Rollout {
	r := d.Rollouts[group]
	r.Phase, r.Failure = Reverting, &f
	r.Batch, r.Ailing = Batch{}, nil
	if r.History.Written != r.Target.Number || d.plan(group).HasGoneBack(d.pausedBefore(group)...) {
		note, mustPause := d.whatStays(group)
		f.Reason += note
		if mustPause {
			r.Phase = Paused
		}
		return r
	}
	services := d.plan(group).Outgrown(d.pausedBefore(group)...)
	r.Phase = Paused
	f.Reason += fmt.Sprintf("; not reverted, because revision %d would abandon what %s may have written since; deploy a corrected revision, %sor give that data up with 'appctl rollback -p %s --empty-volumes %s'",
		r.Stable.Number, english.WordSeries(services, "and"), r.waysBack(group, services), group, strings.Join(services, " --empty-volumes "))
	return r
}

// waysBack returns the advice for the services that the target has put on other nodes.
func (r Rollout) waysBack(group string, services []string) (advice string) {
	for _, old := range r.Stable.Services {
		hasMoved := slices.ContainsFunc(r.Target.Services, func(p project.Placement) bool { return p.Name == old.Name && p.DataNode != old.DataNode })
		if hasMoved && old.DataNode.Node != "" && slices.Contains(services, old.Name) {
			advice += fmt.Sprintf("bring it back with 'appctl move -p %s %s --to %s', ", group, old.Name, old.DataNode.Node)
		}
	}
	return advice
}

// stranded returns the failure of a service that must run once, and whose node is down. Other
// services may not go on without it.
func (s decider) stranded(group string) (Failure, bool) {
	target := s.Rollouts[group].Target
	for i, service := range s.revision(target).Services {
		if !service.Once || service.DataNode == (project.DataNode{}) {
			continue
		}
		for _, n := range s.Nodes {
			inTurn := n.Progress != nil && n.Progress.Turn != nil // which has a deadline
			owes := target.assignedTo(n.Labels).Has(i) && !n.has(group, target).Has(i)
			if owes && !n.Online && !inTurn {
				reason := fmt.Sprintf("the node is down, and the service %s has to run on it first", service.Name)
				return Failure{Node: n.Name, Revision: target.Number, Assignment: target.For(n.Labels), Reason: reason, Count: 1}, true
			}
		}
	}
	return Failure{}, false
}

// repaired copies the data nodes that a stored revision has gained.
func (r Rollout) repaired(group Group) (next Rollout, changed bool) {
	for _, stored := range group.Revisions {
		for _, copied := range []*Revision{&r.Target, &r.Stable} {
			differs := !slices.EqualFunc(stored.Services, copied.Services, func(a, b project.Placement) bool { return a.DataNode == b.DataNode })
			if stored.Is(*copied) && len(stored.Services) >= len(copied.Services) && differs {
				copied.Services, changed = stored.Services, true
			}
		}
	}
	return r, changed
}

// idleService says which service of a revision has no live node, or returns "".
func (s State) idleService(group string, r Revision) string {
	var placed, live project.Set
	for _, n := range s.Nodes {
		placed |= r.assignedTo(n.Labels)
		if n.Online {
			live |= r.assignedTo(n.Labels)
		}
	}
	for i, service := range r.Services {
		switch {
		case service.Once, live.Has(i):
		case placed.Has(i) && service.DataNode != project.DataNode{}:
			return fmt.Sprintf("service %s has no live node: all its nodes are down; if %s is lost, run 'nodectl replace --lost %[2]s NEW', or restore only this backup with 'appctl restore -p %s %[1]s --to NODE'", service.Name, service.DataNode.Node, group)
		case placed.Has(i):
			return fmt.Sprintf("service %s has no live node: all its nodes are down", service.Name)
		case service.DataNode != project.DataNode{}:
			return fmt.Sprintf("service %s runs nowhere: its data is on %s, which no longer matches; restore that node's labels or, if it is lost, a backup with 'appctl restore -p %s %[1]s --to NODE'; otherwise run 'appctl deploy' with --empty-volumes %[1]s", service.Name, service.DataNode.Node, group)
		default:
			return fmt.Sprintf("service %s runs nowhere: no node matches its constraints", service.Name)
		}
	}
	return ""
}
