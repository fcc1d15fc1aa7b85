package coordinator

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/runner"
)

// A labeller gives a node that has joined the labels that corebox.yaml declares for its name. Nobody is there to consent, so it
// replaces no label that an operator has chosen.
type labeller struct {
	nodes    map[string]registry.Node
	declared map[string]registry.Declaration
	stored   *keyspace.Copy
}

func beginLabels() (*keyspace.Copy, runner.Decide) {
	l := new(labeller)
	l.stored = keyspace.NewCopy(registry.Nodes.Into(&l.nodes), registry.Declarations.Into(&l.declared))
	return l.stored, l.decide
}

func (l *labeller) decide(runner.Moment) (steps runner.Steps) {
	for _, name := range slices.Sorted(maps.Keys(l.declared)) {
		n, isMember := l.nodes[name]
		wanted := l.declared[name].Labels
		if !isMember || maps.Equal(n.Declared, wanted) {
			continue
		}
		err := n.Declare(wanted, false)
		if err != nil || maps.Equal(n.Declared, l.nodes[name].Declared) { // the list of problems has such a node
			continue
		}
		steps.Writes = append(steps.Writes, runner.Txn{
			If:    []keyspace.Condition{l.stored.Unchanged(string(registry.Declarations.At(name)))},
			Then:  []keyspace.Write{registry.Nodes.At(name).Put(n)},
			Event: events.Event{Role: events.Cluster, Verb: "label", Detail: n.Declared.String() + ", from corebox.yaml"},
		})
	}
	return steps
}
