package rollout

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Revisions that change a shared file, or move a setting between their groups, conflict with each other's predecessors.
// So they roll out as one change: a node takes them in one turn, they halt together, and they are done together.
// See docs/adr/0250-a-directory-is-one-change.md.

// IsTogetherWith reports whether the revisions of two groups were stored as one change. Each must name the other,
// so that the deployer of one group cannot hold up another group.
func (r Revision) IsTogetherWith(own, group string, other Revision) bool {
	return slices.Contains(r.Together, group) && slices.Contains(other.Together, own) && r.Time.Equal(other.Time)
}

// partners returns the other groups whose targets belong to the same change as the target of a group.
func (s State) partners(group string) []string {
	target := s.Rollouts[group].Target
	return slices.DeleteFunc(slices.Clone(target.Together), func(other string) bool {
		return other == group || !target.IsTogetherWith(group, other, s.Rollouts[other].Target)
	})
}

// changingTogether returns a group, and those of its partners whose goal a node does not have.
func (s State) changingTogether(group string, n Node) []string {
	together := []string{group}
	for _, other := range s.partners(group) {
		if n.Progress != nil && n.Progress.Held[other] != s.Rollouts[other].Goal().For(n.Labels) {
			together = append(together, other)
		}
	}
	return together
}

// withPartners returns the groups of a turn that has to include some groups.
func (s State) withPartners(groups []string, n Node) []string {
	all := lists.FlatMap(groups, func(group string) []string { return s.changingTogether(group, n) })
	slices.Sort(all)
	return slices.Compact(all)
}

// isHeldBack also counts a hold in a partner, without which the node cannot change.
func (s State) isHeldBack(group string, n Node) bool {
	return slices.ContainsFunc(s.changingTogether(group, n), func(name string) bool { return s.Rollouts[name].holdsBack(n.Name) })
}

// admitsTogether is admits for a turn in several groups. They may have chosen different nodes, so a node
// cannot wait until it is in the batches of all. But only canaries change before all canaries have soaked.
func (d decider) admitsTogether(groups []string, n Node) bool {
	var isCanary, awaitsCanaries, hasBatches, isInBatch bool
	for _, group := range groups {
		_, due := d.stage(group, n)
		if !due || d.isOnPause(group) {
			return false
		}
		r := d.Rollouts[group]
		isCanary = isCanary || r.Batch.HasCanary(n.Name)
		awaitsCanaries = awaitsCanaries || r.Batch.IsCanary
		hasBatches = hasBatches || r.hasBatches()
		isInBatch = isInBatch || slices.Contains(r.Batch.Nodes, n.Name)
	}
	if awaitsCanaries {
		return isCanary
	}
	return isInBatch || !hasBatches
}

// partnerFailure returns the failure that has halted a partner of a revision on trial.
func (s State) partnerFailure(group string) (Failure, bool) {
	r := s.Rollouts[group]
	for _, other := range s.partners(group) {
		if cause := s.Rollouts[other].Failure; cause != nil && r.Phase == Rolling {
			reason := fmt.Sprintf("group %s, which is part of the same change, has failed: %s", other, cause.Reason)
			return Failure{Node: cause.Node, Revision: r.Target.Number, Reason: reason, Count: 1, Cause: cause.Cause}, true
		}
	}
	return Failure{}, false
}

// awaitsPartners reports whether a partner could still fail, which would have to revert this group too.
func (d decider) awaitsPartners(group string) bool {
	target := d.Rollouts[group].Target
	return slices.ContainsFunc(target.Together, func(other string) bool {
		latest, r := d.Groups[other].Latest(), d.Rollouts[other]
		if !target.IsTogetherWith(group, other, latest) {
			return false
		}
		if !r.Target.Is(latest) {
			return true
		}
		status := d.Status(other)
		_, hasFailed := d.fatalFailure(other, status)
		isUnderWay := status.Busy() || r.Batch.IsCanary || len(d.ailments(other)) > 0
		return r.Phase == Rolling && (isUnderWay || hasFailed)
	})
}
