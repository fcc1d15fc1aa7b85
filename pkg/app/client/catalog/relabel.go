package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// FilesLeftOn returns a warning for each service that other labels take off a node, away from files that it may have
// written. Open the catalog BEFORE the labels change. A service with data is left out, because it starts nowhere else.
func (c *Catalog) FilesLeftOn(ctx context.Context, relabelled registry.Node) (warnings []string) {
	before, after := c.Nodes[relabelled.Name].Labels, records.WithFacts(relabelled).Labels
	for _, group := range slices.Sorted(maps.Keys(c.Rollouts)) {
		goal := c.Rollouts[group].Goal()
		for _, s := range c.ServicesAt(ctx, group, goal) {
			at := slices.IndexFunc(goal.Services, func(p project.Placement) bool { return p.Name == s.Name })
			files := s.WritableFiles()
			if at < 0 || len(files) == 0 || len(s.Data) > 0 || s.Once {
				continue
			}
			runsWith := func(labels registry.Labels) bool {
				return goal.Selector.Matches(labels) && goal.Services[at].Matches(labels)
			}
			if runsWith(before) && !runsWith(after) {
				const format = "%s/%s leaves %s, and anything that it has written to %s stays there; other nodes start it with the project's files"
				warnings = append(warnings, fmt.Sprintf(format, group, s.Name, relabelled.Name, strings.Join(files, ", ")))
			}
		}
	}
	return warnings
}

// Foresee has the catalog show some nodes with labels that are not stored yet, also after a Refresh. nil ends that.
func (c *Catalog) Foresee(relabelled []registry.Node) {
	c.foreseen = relabelled
	for _, n := range relabelled {
		c.Nodes[n.Name] = records.WithFacts(n)
	}
}

// Relabellings returns what other labels of some nodes would do to each group that they concern.
func (c *Catalog) Relabellings(ctx context.Context, relabelled []registry.Node) (all []plan.Relabelling, err error) {
	cache := *c.Cache
	cache.Nodes = maps.Clone(c.Nodes)
	for _, n := range relabelled {
		cache.Nodes[n.Name] = records.WithFacts(n)
	}
	after := *c
	after.Cache = &cache
	for _, group := range slices.Sorted(maps.Keys(c.Groups)) {
		r := c.InEffect(group)
		changes := func(n registry.Node) bool { return r.For(n.Facts()) != r.For(c.Nodes[n.Name].Labels) }
		if !slices.ContainsFunc(relabelled, changes) {
			continue
		}
		one := plan.Relabelling{Had: c.selected(r), Gets: after.selected(r)}
		one.Now, err = c.StateAt(ctx, group, r)
		if err != nil {
			return nil, err
		}
		one.Wanted, err = after.StateAt(ctx, group, r)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return all, nil
}
