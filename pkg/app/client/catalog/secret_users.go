package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// UnitsUsing returns the units in the configs of groups that use a secret, each with its nodes. It also
// looks at a revision that a rollout may still go back to.
func (c *Catalog) UnitsUsing(ctx context.Context, secretName string) (map[string][]string, error) {
	nodes := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(c.Groups)) {
		for _, r := range c.inUse(name) {
			if len(r.Services) > 0 {
				continue
			}
			text, err := c.Document(ctx, name, r)
			if err != nil {
				return nil, fmt.Errorf("cannot tell whether group %s needs the secret: %w", name, err)
			}
			for _, unit := range provision.UnitsUsing(secretName, c.changes(name, nil, text)) {
				nodes[unit] = append(nodes[unit], c.selected(r)...)
			}
		}
	}
	return nodes, nil
}

// InsertedVariables returns the variables that the files of a project in effect refer to, or nil if that is not known.
func (c *Catalog) InsertedVariables(ctx context.Context, group string) map[string]string {
	inputs, _ := c.inputsAt(ctx, group, c.InEffect(group)) // Err has a failure of the store
	return inputs.Variables
}

// NodesWithSecret returns the nodes that are up and get a secret.
func (c *Catalog) NodesWithSecret(ctx context.Context, secretName string) (nodes []registry.Node, err error) {
	index, err := c.secretIndex(ctx, secretName)
	if err != nil || !index.Exists() {
		return nil, err
	}
	if index.IsDamaged {
		return nil, fmt.Errorf("cannot read the selector of secret %s: %w", secretName, keyspace.ErrDamaged)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Nodes)) {
		if _, isUp := c.Live[name]; isUp && secret.Earns(c.Nodes[name], index.Value.Selector) {
			nodes = append(nodes, c.Nodes[name])
		}
	}
	return nodes, nil
}
