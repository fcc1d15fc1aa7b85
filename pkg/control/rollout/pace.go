package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/stage"
)

// This file applies a Strategy to plain targets, whether they get a group's revision or a release. A batch is chosen from the targets
// that are due, and has ended when none of its targets is due or changing. So a node that is down holds up no batch.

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
func (b Batch) HasCanary(node string) bool { return b.IsCanary && slices.Contains(b.Nodes, node) }

// A target is a node, as far as the choice of batches depends on it.
type target struct {
	name   string
	labels registry.Labels

	isDue      bool // it waits for nothing but its batch
	isChanging bool
	hasTried   bool // it runs the change, and is up

	provesNothing bool // as a canary, so it is one only if no other is due
	hasProblem    bool // which would be excused, so it is the last choice as a canary
	isNeeded      bool // it has the last working instance of a service, so it goes after the others, which may be cured
}

// A pace is the part of a rollout that goes from batch to batch.
type pace struct {
	Strategy
	size  int // the number of nodes that a percentage refers to
	batch Batch
	// skipsCanaries says that the change has nothing to prove.
	skipsCanaries bool
	age           time.Duration // for which the batch has been as it is
	checks        stage.Checks
	// fits, if it is set, reports whether a node can change at the same time as some others.
	fits func(node string, others []string) bool
}

// nextBatch returns the batch that follows, unless the present batch goes on.
func (p pace) nextBatch(targets []target) (next Batch, changed bool) {
	b, hasTried := p.batch, false
	for _, t := range targets {
		if !t.isDue && !t.isChanging && !t.hasTried || !slices.Contains(b.Nodes, t.name) {
			continue
		}
		if t.isDue || t.isChanging {
			return b, false
		}
		hasTried = true
	}
	if b.IsCanary {
		switch {
		case !hasTried: // others take their place
			return Batch{}, true
		case p.Soak > 0 && !b.Soaks:
			b.Soaks = true
			return b, true
		case b.Soaked+p.age < p.Soak:
			return b.afterSoaking(p.age, p.Soak)
		case p.Soak > 0 && !b.Closes:
			b.Soaked, b.Closes = p.Soak, true
			return b, true
		case p.Soak > 0 && !haveShownAll(p.checks, p.age):
			return b, false
		}
	}
	due := slices.DeleteFunc(targets, func(t target) bool { return !t.isDue && !t.isChanging })
	if len(due) == 0 {
		return Batch{Number: b.Number}, len(b.Nodes) > 0
	}
	return p.chooseBatch(due), true
}

// chooseBatch takes at least one node. It stays with a value of the label while nodes with that value are due.
func (p pace) chooseBatch(due []target) Batch {
	next := Batch{Number: p.batch.Number + 1}
	next.IsCanary = next.Number == 1 && p.Canary.Number > 0 && !p.skipsCanaries
	amount := p.Batch
	if next.IsCanary {
		amount = p.Canary
		if proving := slices.DeleteFunc(slices.Clone(due), func(t target) bool { return t.provesNothing }); len(proving) > 0 {
			due = proving
		}
	}
	rank := func(t target) int {
		switch {
		case t.isChanging: // the strategy has changed during its turn
			return -1
		case t.isNeeded:
			return 2
		case t.hasProblem && next.IsCanary:
			return 1
		}
		return 0
	}
	slices.SortStableFunc(due, func(a, b target) int { return cmp.Compare(rank(a), rank(b)) })
	preferred := due
	if next.IsCanary {
		preferred = slices.DeleteFunc(slices.Clone(due), func(t target) bool { return rank(t) > rank(due[0]) })
	}
	next.Value = nextValue(preferred, p.ByLabel, p.batch.Value)
	size := cmp.Or(amount.RoundedUp(p.size), len(due))
	mustFit := p.fits != nil && !next.IsCanary && p.Batch.Number > 0 // canaries keep their number, and wait for each other instead
	for _, t := range due {
		if t.labels[p.ByLabel] != next.Value || len(next.Nodes) == size {
			continue
		}
		if !mustFit || len(next.Nodes) == 0 || p.fits(t.name, next.Nodes) {
			next.Nodes = append(next.Nodes, t.name)
		}
	}
	return next
}

// nextValue returns the present value of a label if a node has it, or else the least. Nodes without the label come last.
func nextValue(targets []target, label, present string) string {
	var values []string
	for _, t := range targets {
		if value := t.labels[label]; value != "" {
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

// hasSlot reports whether a node with some labels may change beside those that do. This also holds in a revert, and for nodes that catch up.
func (p pace) hasSlot(labels registry.Labels, busy []registry.Labels) bool {
	slots := max(p.Parallel, 1) // a stored revision may lack its strategy
	if p.Batch.Number > 0 {
		slots = p.Batch.RoundedUp(p.size)
	}
	hasOtherValue := func(other registry.Labels) bool { return other[p.ByLabel] != labels[p.ByLabel] }
	return len(busy) < slots && !slices.ContainsFunc(busy, hasOtherValue)
}

func (p pace) budget() int { return p.MaxFailures.RoundedDown(p.size) }

// tolerates reports whether the strategy goes on although some nodes have failed.
func (p pace) tolerates(failed []string) bool {
	return len(failed) <= p.budget() && !slices.ContainsFunc(failed, p.batch.HasCanary)
}

// describeBudget continues the reason of a failure.
func (p pace) describeBudget(failed []string) string {
	if budget := p.budget(); budget > 0 && len(failed) > budget {
		return fmt.Sprintf("; %d nodes have failed (%s), and only %d may", len(failed), Some(failed), budget)
	}
	return ""
}

// blame returns the failure that halts a rollout, given what it tolerates. In a rollout that works nowhere, any failure does.
func (p pace) blame(failures []Failure, worksNowhere bool, tolerates func(failed []string) bool) (Failure, bool) {
	failed := nodesOf(failures)
	if len(failures) == 0 || tolerates(failed) && !worksNowhere {
		return Failure{}, false
	}
	f := failures[max(0, slices.IndexFunc(failures, func(f Failure) bool { return !tolerates([]string{f.Node}) }))]
	f.Reason += p.describeBudget(failed)
	return f, true
}
