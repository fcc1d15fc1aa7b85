package stage

import (
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Known is what the coordinator knows besides the state of the rollouts.
type Known struct {
	Details  map[string][]Details    // by document, in the order of its services
	Queues   map[string][]string     // by node
	Harm     map[string]Harm         // by group
	Bars     map[string]project.Bars // by node, as they are stored
	Handoffs map[string]Handoff      // by group
	// TurnAges says by ID how long each turn has been as it is. The turns beside it change the rest of its node's record.
	TurnAges map[string]time.Duration
	// RolloutAges says by group for how long the coordinator has seen its rollout unchanged.
	RolloutAges map[string]time.Duration
	Checks      map[string]Checks // by group
	// Permit returns what the permit of a turn depends on. It is called only for a turn that is due, and may be nil.
	Permit func() permit.Facts
}

// Checks says whether the canaries have looked for problems since the time of their soak was over.
type Checks int

// The values of Checks. The highest among the canaries counts.
const (
	Checked    Checks = iota
	Unreported        // a canary has not said that it looks
	Checking
)

// Bar returns what a node's bar has to become.
func (p Plan) Bar(n Node) project.Bar {
	if !slices.Contains(n.Bar.Held, n.Held.Document) {
		n.Bar = project.Bar{} // a turn has ended it
	}
	ref, needed := p.Stop(n)
	leaves := len(p.Goal.Services) == 0 && !n.Held.IsOf("")
	// The goal may have returned to this node, while the successor that it was barred for still runs.
	if !needed && !leaves && !p.displacesElsewhere(n) {
		return project.Bar{}
	}
	stops := slices.Clone(n.Bar.Stop)
	if needed && !slices.Contains(stops, ref) {
		stops = append(stops, ref)
	}
	if len(stops) == 0 {
		return project.Bar{}
	}
	documents := append(slices.DeleteFunc(slices.Clone(n.Bar.Held), func(d string) bool { return d == "" }), n.Held.Document)
	for _, tried := range []project.AssignmentRef{n.Trying, n.Failed} { // the node may have confirmed it, and not said so
		if tried.Document != "" && tried.Document != p.Goal.Document {
			documents = append(documents, tried.Document)
		}
	}
	return project.Bar{Held: slices.Compact(slices.Sorted(slices.Values(documents))), Stop: stops}
}

func (p Plan) displacesElsewhere(n Node) bool {
	return slices.ContainsFunc(p.Nodes, func(other Node) bool {
		return other.Facts[project.NameLabel] != n.Facts[project.NameLabel] && p.contested(other) != 0
	})
}
