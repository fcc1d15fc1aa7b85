package rollout

import (
	"cmp"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file divides a rollout into batches. A batch is chosen from the nodes whose turns are due, and has ended when
// none of those turns is due or running. So a node that is down holds up no batch, and a Compose project keeps the
// order of its services: a node that has to wait for another comes into a later batch.

// A Batch is the nodes that may change now. The zero value is the state before the first batch.
type Batch struct {
	Number   int      `json:"number"`
	Nodes    []string `json:"nodes,omitempty"` // none while no turn is due
	Value    string   `json:"value,omitempty"` // that the nodes have for the label Strategy.ByLabel
	IsCanary bool     `json:"canary,omitempty"`
	Soaks    bool     `json:"soaks,omitempty"` // the canaries have had their turns
	// Soaked is how long the canaries had been healthy when the rollout was last written.
	Soaked time.Duration `json:"soaked,omitempty"`
	// Closes says that the time of the soak is over, and asks the canaries to check themselves once more.
	Closes bool `json:"closes,omitempty"`
}

// HasCanary reports whether a node is among the canaries that the rollout waits for.
func (b Batch) HasCanary(node string) bool { return b.isCanary(node) }

func (b Batch) isCanary(node string) bool { return b.IsCanary && slices.Contains(b.Nodes, node) }

// HasCanary reports whether the rollout waits for a node to prove its assignment of the latest revision.
func (r Rollout) HasCanary(node string, ref project.AssignmentRef) bool {
	return r.Phase == Rolling && r.Batch.isCanary(node) && ref.Document == r.Target.Digest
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

// nextBatch returns the batch that follows, unless the present batch goes on.
func (d decider) nextBatch(group string) (next Batch, changed bool) {
	r := d.Rollouts[group]
	b, strategy := r.Batch, r.Target.Strategy
	if !r.hasBatches() {
		return b, false
	}
	// The cure of a Compose service may be in a later batch. Package stage lets only such turns be due.
	awaitsRecovery := len(d.ailments(group)) > 0 && (b.IsCanary || len(r.Target.Services) == 0)
	due := slices.DeleteFunc(slices.Clone(d.Nodes), func(n Node) bool { return !d.isDue(group, n) })
	isInBatch := func(n Node) bool { return slices.Contains(b.Nodes, n.Name) }
	isRunning := slices.ContainsFunc(d.Nodes, func(n Node) bool { return isInBatch(n) && n.hasTurnIn(group) })
	if d.reboots != nil && b.Soaks && isRunning { // a canary that was away gets the whole soak too
		b.Soaks, b.Soaked, b.Closes = false, 0, false
		return b, true
	}
	if awaitsRecovery || isRunning || d.reboots.awaitsCanary(b) || slices.ContainsFunc(due, isInBatch) {
		return b, false
	}
	if b.IsCanary {
		hasTried := func(n Node) bool { return isInBatch(n) && n.Online && !r.holdsBack(n.Name) && n.hasChanged(group, r) }
		switch {
		case !slices.ContainsFunc(d.Nodes, hasTried): // others take their place
			return Batch{}, true
		case strategy.Soak > 0 && !b.Soaks:
			b.Soaks = true
			return b, true
		case b.Soaked+d.known.RolloutAges[group] < strategy.Soak:
			return b.afterSoaking(d.known.RolloutAges[group], strategy.Soak)
		case strategy.Soak > 0 && !b.Closes:
			b.Soaked, b.Closes = strategy.Soak, true
			return b, true
		case strategy.Soak > 0 && !haveShownAll(d.known.Checks[group], d.known.RolloutAges[group]):
			return b, false
		}
	}
	if len(due) == 0 {
		return Batch{Number: b.Number}, len(b.Nodes) > 0
	}
	return d.chooseBatch(group, due), true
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

// chooseBatch takes at least one node. It stays with a value of the label while nodes with that value are due.
func (d decider) chooseBatch(group string, due []Node) Batch {
	r := d.Rollouts[group]
	strategy := r.Target.Strategy
	next := Batch{Number: r.Batch.Number + 1}
	isFirstOnOneNode := r.Stable.Digest == "" && d.size(group) == 1 // as in a recovery, which a soak would only delay
	next.IsCanary = next.Number == 1 && strategy.Canary.Number > 0 && r.Target.Digest != r.Stable.Digest && !isFirstOnOneNode
	amount := strategy.Batch
	if next.IsCanary {
		amount = strategy.Canary
		// A node that leaves the group proves nothing, and neither does a node that has failed before.
		proving := slices.DeleteFunc(slices.Clone(due), func(n Node) bool {
			_, hasFailed := n.Progress.Failures[group]
			return hasFailed || r.Target.For(n.Labels).IsZero() || d.reboots.isSlow(n.Name)
		})
		if len(proving) > 0 {
			due = proving
		}
	}
	next.Value = nextValue(due, strategy.ByLabel, r.Batch.Value)
	size := cmp.Or(amount.RoundedUp(d.size(group)), len(due))
	for _, n := range due {
		if n.Labels[strategy.ByLabel] == next.Value && len(next.Nodes) < size && d.reboots.fits(n.Name, next, strategy) {
			next.Nodes = append(next.Nodes, n.Name)
		}
	}
	return next
}

// nextValue returns the present value of a label if a node has it, or else the least. Nodes without the label come last.
func nextValue(nodes []Node, label, present string) string {
	var values []string
	for _, n := range nodes {
		if value := n.Labels[label]; value != "" {
			values = append(values, value)
		}
	}
	switch {
	case len(values) == 0:
		return ""
	case slices.Contains(values, present):
		return present
	}
	return slices.Min(values)
}

// size returns the number of nodes that a percentage refers to: those of the latest revision or, for a deletion, of the stable one.
func (d decider) size(group string) int {
	if size, isKnown := d.sizes[group]; isKnown {
		return size
	}
	d.sizes[group] = d.State.size(group)
	return d.sizes[group]
}

func (s State) size(group string) (size int) {
	revision := s.Rollouts[group].Target
	if revision.Digest == "" {
		revision = s.Rollouts[group].Stable
	}
	for _, n := range s.Nodes {
		if !revision.For(n.Labels).IsZero() {
			size++
		}
	}
	return size
}

// hasSlot reports whether a node may change beside those that do. This also holds in a revert, and for nodes that catch up.
func (d decider) hasSlot(group string, n Node, busy []Node) bool {
	strategy := d.Rollouts[group].Limits().Strategy
	slots := max(strategy.Parallel, 1) // a stored revision may lack its strategy
	if strategy.Batch.Number > 0 {
		slots = strategy.Batch.RoundedUp(d.size(group))
	}
	hasOtherValue := func(other Node) bool { return other.Labels[strategy.ByLabel] != n.Labels[strategy.ByLabel] }
	return len(busy) < slots && !slices.ContainsFunc(busy, hasOtherValue) && d.reboots.spares(n.Name, namesOf(busy))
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
