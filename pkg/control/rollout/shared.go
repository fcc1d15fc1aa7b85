package rollout

import (
	"maps"
	"slices"
	"time"
)

// Configs that are due on a node at the same time share a turn, and so its settle time. If that turn fails and the node names no
// group as the cause, the failure counts for none, and each group gets a turn of its own.

const (
	// maxShared bounds the documents of one trial.
	maxShared = 64
	// sameChange is how soon after another a revision is stored by the same command or commit.
	sameChange = time.Minute
)

// nextInLine returns the groups of a node's next turn. behind is sorted, and mustWait says which lack a slot or a permit.
func (d decider) nextInLine(n Node, behind []string, mustWait func(string) bool) (chosen []string) {
	var waiting []string
	for _, group := range behind {
		follows := func(earlier string) bool { return d.mayNeed(group, earlier, n) }
		switch {
		case slices.ContainsFunc(waiting, follows), mustWait(group):
			waiting = append(waiting, group)
		case !d.mayShare(group, n) && len(chosen) == 0:
			return []string{group}
		case !d.mayShare(group, n), len(chosen) == maxShared:
			return chosen
		default:
			chosen = append(chosen, group)
		}
	}
	return chosen
}

// mayNeed reports whether a config may rely on one with an earlier name, because one directory has changed both.
func (d decider) mayNeed(group, earlier string, n Node) bool {
	own, other := d.Rollouts[group], d.Rollouts[earlier]
	delay := own.Target.Time.Sub(other.Target.Time)
	areConfigs := !d.sharesNode(group, n) && !d.sharesNode(earlier, n)
	return areConfigs && own.Phase == Rolling && other.Phase == Rolling && delay > 0 && delay < sameChange
}

func (d decider) mayShare(group string, n Node) bool {
	r := d.Rollouts[group]
	last, hasFailed := n.Progress.Failures[group]
	isSuspect := hasFailed && last.Revision == r.Target.Number
	isConfig := len(r.Goal().Services) == 0 && !d.sharesNode(group, n)
	return isConfig && !isSuspect && !r.Halted() && len(d.changingTogether(group, n)) == 1
}

// noteSharing comes with each new Turn. A group that gets a turn of its own forgets the failure of the shared one.
func (p *Progress) noteSharing(isShared bool) {
	if len(p.Shared) == 0 && !isShared {
		return
	}
	shared, failures := map[string]int{}, maps.Clone(p.Failures)
	maps.Copy(shared, p.Shared)
	for group, move := range p.Turn.Moves {
		if shared[group] == failures[group].Revision {
			delete(failures, group)
		}
		delete(shared, group)
		if isShared {
			shared[group] = move.Revision
		}
	}
	p.Shared, p.Failures = shared, failures
}
