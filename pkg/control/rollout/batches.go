package rollout

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file says what the nodes of a group are as targets of its pace. A Compose project keeps the order of its services: a node
// that has to wait for another is not due, and comes into a later batch.

// HasCanary reports whether the rollout waits for a node to prove its assignment of the latest revision.
func (r Rollout) HasCanary(node string, ref project.AssignmentRef) bool {
	return r.Phase == Rolling && r.Batch.HasCanary(node) && ref.Document == r.Target.Digest
}

// hasBatches is false for a revision that stops, starts or removes services, or moves their data. Services would be down while it waits.
func (r Rollout) hasBatches() bool {
	return r.Phase == Rolling && !r.Target.Strategy.hasBatchesOf(Strategy{}) && !r.isAdjustment()
}

func (r Rollout) isAdjustment() bool {
	moves := slices.ContainsFunc(r.Target.Services, func(now project.Placement) bool {
		return slices.ContainsFunc(r.Stable.Services, func(old project.Placement) bool {
			return old.Name == now.Name && old.DataNode != project.DataNode{} && old.DataNode != now.DataNode
		})
	})
	removes := r.Target.Digest == "" && len(r.Stable.Services) > 0
	return moves || removes || !slices.Equal(r.Target.Stopped, r.Stable.Stopped)
}

// continues reports whether a revision takes over the batch of a rollout, because it only corrects other options.
func (r Revision) continues(earlier Rollout) bool {
	old := earlier.Target
	isSameChange := r.Digest == old.Digest && slices.Equal(r.Selector, old.Selector)
	return earlier.Phase == Rolling && isSameChange && r.Strategy.hasBatchesOf(old.Strategy)
}

// admits reports whether the strategy lets a node take a turn that is due.
func (d decider) admits(group string, n Node, next project.AssignmentRef) bool {
	r := d.Rollouts[group]
	if together := d.changingTogether(group, n); len(together) > 1 {
		return d.admitsTogether(together, n)
	}
	if d.isOnPause(group) {
		return false
	}
	return !r.hasBatches() || slices.Contains(r.Batch.Nodes, n.Name) || !d.needsSlot(group, n, next)
}

// pace returns that of a group's latest revision.
func (d decider) pace(group string) pace {
	r := d.Rollouts[group]
	isFirstOnOneNode := r.Stable.Digest == "" && d.size(group) == 1 // as in a recovery, which a soak would only delay
	return pace{
		Strategy: r.Target.Strategy, size: d.size(group), batch: r.Batch, skipsCanaries: r.Target.Digest == r.Stable.Digest || isFirstOnOneNode,
		age: d.known.RolloutAges[group], checks: d.known.Checks[group],
	}
}

// nextBatch returns the batch that follows, unless the present batch goes on.
func (d decider) nextBatch(group string) (next Batch, changed bool) {
	r := d.Rollouts[group]
	// The cure of a Compose service may be in a later batch. Package stage lets only such turns be due.
	awaitsRecovery := len(d.ailments(group)) > 0 && (r.Batch.IsCanary || len(r.Target.Services) == 0)
	isRunning := slices.ContainsFunc(d.Nodes, func(n Node) bool {
		hidesProblems := r.Batch.Closes && n.Online && n.Progress != nil && n.Progress.Turn != nil // until another group's turn has ended
		return (n.hasTurnIn(group) || hidesProblems) && slices.Contains(r.Batch.Nodes, n.Name)
	})
	if !r.hasBatches() || awaitsRecovery || isRunning {
		return r.Batch, false
	}
	var targets []target
	for _, n := range d.Nodes {
		t := target{name: n.Name, labels: n.Labels, isDue: d.isDue(group, n), hasProblem: n.HasProblem}
		t.hasTried = n.Online && !r.holdsBack(n.Name) && n.hasChanged(group, r)
		if t.isDue {
			_, hasFailed := n.Progress.Failures[group]
			t.provesNothing, t.isNeeded = hasFailed || r.Target.For(n.Labels).IsZero(), d.isNeeded(group, n)
		}
		targets = append(targets, t)
	}
	return d.pace(group).nextBatch(targets)
}

// isDue reports whether a node waits for nothing but its batch.
func (d decider) isDue(group string, n Node) bool {
	r := d.Rollouts[group]
	if !n.Online || n.Progress == nil || d.skips(group, n) || n.Progress.Held[group] == r.Goal().For(n.Labels) {
		return false
	}
	digest, due := d.stage(group, n)
	return due && d.needsSlot(group, n, digest)
}

// size returns the number of nodes that a percentage refers to: those of the latest revision or, for a deletion, of the stable one.
func (d decider) size(group string) int {
	if size, isKnown := d.sizes[group]; isKnown {
		return size
	}
	d.sizes[group] = d.State.size(group)
	return d.sizes[group]
}

func (s State) size(group string) int {
	revision := s.Rollouts[group].Target
	if revision.Digest == "" {
		revision = s.Rollouts[group].Stable
	}
	return lists.Count(s.Nodes, func(n Node) bool { return !revision.For(n.Labels).IsZero() })
}

func (n Node) hasTurnIn(group string) bool {
	if n.Progress == nil {
		return false
	}
	_, inTurn := n.Progress.moveOf(group)
	return inTurn
}

// hasChanged reports whether a node has confirmed a turn towards the latest revision, which gives it something else than the stable one.
func (n Node) hasChanged(group string, r Rollout) bool {
	target := r.Target.For(n.Labels)
	return n.Progress != nil && target != r.Stable.For(n.Labels) && n.Progress.Held[group].IsOf(target.Document)
}
