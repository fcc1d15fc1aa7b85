package rollout

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// Compose projects share no file, so a node can try several at once. Any other config has the node to itself.

// sharesNode reports whether a node's next turn in a group could run beside those of other projects.
func (d decider) sharesNode(group string, n Node) bool {
	isConfig := func(a project.AssignmentRef) bool {
		return a.IsDrifted || !a.IsZero() && a == project.AssignmentRef{Document: a.Document}
	}
	return n.Online && !isConfig(n.Progress.Held[group]) && !isConfig(d.Rollouts[group].Goal().For(n.Labels))
}

// openTo returns those of some groups that a node could begin a turn in now. It catches up with one group after
// the other, because a project may need the network of an earlier one.
func (d decider) openTo(n Node, groups []string) []string {
	if n.Progress.Turn == nil {
		return groups
	}
	if n.Progress.Turn.Project == "" {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(groups), func(group string) bool {
		isUnderWay := d.Rollouts[group].Phase == Rolling || d.Rollouts[group].Phase == Reverting
		return n.hasTurnIn(group) || !isUnderWay || !d.sharesNode(group, n)
	})
}

// projectOf returns the value of Turn.Project.
func (d decider) projectOf(turn Turn, n Node) string {
	for group := range turn.Moves {
		if len(turn.Moves) == 1 && d.sharesNode(group, n) {
			return group
		}
	}
	return ""
}

// needsSlot reports whether a turn counts against a group's Parallel.
func (d decider) needsSlot(group string, n Node, next project.AssignmentRef) bool {
	return !d.sharesNode(group, n) || !d.plan(group).ChangesNothing(d.node(group, n), next)
}
