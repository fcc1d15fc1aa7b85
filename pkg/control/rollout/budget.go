package rollout

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides which failures a rollout goes on after.

// skips reports whether a rollout goes on without a node that is up. A failure that is not tolerated has halted it before.
func (d decider) skips(group string, n Node) bool {
	r := d.Rollouts[group]
	_, hasFailed := n.failure(group, r)
	return d.isHeldBack(group, n) || hasFailed && r.Phase == Rolling
}

// failures returns the failed turns of a revision on trial. A node that lacks a consent holds up no other, so it counts only if no other has it.
func (d decider) failures(group string, worksNowhere bool) (all []Failure) {
	r := d.Rollouts[group]
	for _, n := range d.Nodes {
		if f, hasFailed := n.failure(group, r); hasFailed && r.Phase == Rolling && (worksNowhere || !f.LacksConsent()) {
			all = append(all, f)
		}
	}
	return all
}

// fatalFailure returns a failed turn that halts a rollout.
func (d decider) fatalFailure(group string, status Status) (Failure, bool) {
	current, _ := status.Count()
	worksNowhere := current == 0 && !status.Busy() && status.Target.Digest != ""
	return d.pace(group).blame(d.failures(group, worksNowhere), worksNowhere, func(failed []string) bool { return d.tolerates(group, failed) })
}

func nodesOf(failures []Failure) []string {
	return lists.Map(failures, func(f Failure) string { return f.Node })
}

// tolerates reports whether a rollout goes on although some nodes have failed.
func (d decider) tolerates(group string, failed []string) bool {
	r := d.Rollouts[group]
	if !d.pace(group).tolerates(failed) {
		return false
	}
	_, isNeeded := r.Target.Needs(d.Nodes, slices.Concat(failed, r.Target.Strategy.Hold))
	return !isNeeded
}

// Needs returns a service of a Compose project that only some nodes run. Other services may depend on it, so a rollout cannot go on without those nodes.
func (r Revision) Needs(all []Node, names []string) (service string, isNeeded bool) {
	var theirs, others project.Set
	for _, n := range all {
		if slices.Contains(names, n.Name) {
			theirs |= r.assignedTo(n.Labels)
		} else {
			others |= r.assignedTo(n.Labels)
		}
	}
	for i, s := range r.Services {
		if theirs.Has(i) && !others.Has(i) {
			return s.Name, true
		}
	}
	return "", false
}
