package run

import (
	"context"
	"fmt"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// A Labelling is what corebox.yaml changes for one name.
type Labelling struct {
	Name        string
	Declaration registry.Declaration // it is deleted if it has no labels
	Node        *registry.Node       // as it will be; nil if no node has the name
	Text        string               // for the plan and the event
}

// Label stores each declaration together with its node. It stops at a name whose keys are no longer as the plan has read them.
func (r Runner) Label(ctx context.Context, planned *keyspace.Copy, all []Labelling) error {
	for _, l := range all {
		declaration, node := registry.Declarations.At(l.Name), registry.Nodes.At(l.Name)
		writes := []keyspace.Write{declaration.Delete()}
		if len(l.Declaration.Labels) > 0 {
			writes[0] = declaration.Put(l.Declaration)
		}
		if l.Node != nil {
			writes = append(writes, node.Put(*l.Node))
		}
		unchanged := []keyspace.Condition{planned.Unchanged(string(declaration)), planned.Unchanged(string(node))}
		described := events.With(ctx, events.Event{Verb: "label", Detail: l.Text})
		if err := keyspace.Commit(described, r.Status.Store, unchanged, writes...); err != nil {
			return fmt.Errorf("cannot label %s: %w", l.Name, err)
		}
	}
	return nil
}
