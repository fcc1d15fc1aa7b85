package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// This file drafts the groups of a lost cluster.

const noteOfSaved = "revision %d of the lost cluster"

// IsRehearsal is false if the store does not tell, which the verb's next read reports.
func (c *Catalog) IsRehearsal(ctx context.Context) bool {
	is, err := records.IsRehearsal(ctx, c.snapshot)
	return is && err == nil
}

// DraftSaved drafts the revision that brings a group back on a node. Its definitions keep their salt, and so their IDs. A deploy of
// the owner's unchanged project then finds nothing to change.
func (c *Catalog) DraftSaved(ctx context.Context, g *plan.GroupRecovery, node string) (Draft, error) {
	d := c.Draft(g.Name, g.Document)
	d.Selector, d.Declared, d.Timeout, d.Settle = g.Revision.Selector, g.Revision.Declared, g.Revision.Timeout, g.Revision.Settle
	if !slices.Equal(g.Selector, d.Selector) {
		d.remember(ofGroup, d.Selector, c.matching(d, nil))
		d.Selector = g.Selector
	}
	strategy := g.Revision.Strategy
	strategy.Parallel, strategy.Hold = max(strategy.Parallel, 1), nil // the held nodes are lost
	if c.Nodes[node].Labels[strategy.ByLabel] == "" {                 // the plan has a note
		strategy.ByLabel = ""
	}
	d.Strategy = strategy
	d.Note = fmt.Sprintf(noteOfSaved, g.Revision.Number)
	if !g.IsApplication() {
		return d, nil
	}
	if err := c.definitions(g.Name).takeSaved(ctx, g.Definitions); err != nil {
		return d, err
	}
	c.AddWriters(g.Name, g.Writers...)
	p, err := c.ProjectOf(ctx, d)
	if err != nil {
		return d, err
	}
	byName, err := rollout.ParseSelector(project.NameLabel + "=" + node)
	if err != nil {
		return d, err
	}
	p.Manifest.DataNodes = nil
	for i := range p.Manifest.Services {
		e := &p.Manifest.Services[i]
		e.DataNode = project.DataNode{}
		if slices.Contains(g.Pinned, e.Name) {
			p.Draft.remember(e.Name, e.Constraints, c.matching(d, e.Constraints))
			e.Constraints = byName
		}
	}
	if len(g.Held) > 0 {
		return c.rewrite(ctx, p, g.Held, stop)
	}
	p.Draft.Text = p.Manifest.Encode()
	p.Draft.Digest = rollout.Digest(p.Draft.Text)
	return p.Draft, nil
}

// SetSaved stores a group as the lost cluster had it, with its rollout done: no node could try it, because its nodes are lost.
// A service with data stays tied to the machine that had the data, so it runs nowhere until it is restored.
func (w Writer) SetSaved(ctx context.Context, c *Catalog, g *plan.GroupRecovery) error {
	d := c.Draft(g.Name, g.Document)
	if g.IsApplication() {
		m, err := project.ParseManifest(g.Document)
		if err != nil {
			return err
		}
		d.Text = m.WithoutConsents().Encode()
		if err := c.definitions(g.Name).takeSaved(ctx, g.Definitions); err != nil {
			return err
		}
	}
	saved := g.Revision
	saved.Number, saved.Digest, saved.Note = d.Number, rollout.Digest(d.Text), fmt.Sprintf(noteOfSaved, g.Revision.Number)
	saved.Together, saved.Strategy.Hold = nil, nil
	d.Revision, d.Cause.CopyOf = saved, g.CopyOf
	definitions, err := w.storeDefinitions(ctx, c, d)
	if err != nil {
		return err
	}
	writes, _, err := c.writesOf(ctx, d)
	if err != nil {
		return err
	}
	writes = append(writes, keys.Rollouts.At(g.Name).Put(rollout.Rollout{Target: saved, Stable: saved, Phase: rollout.Done}))
	for task, record := range g.LostBackups {
		writes = append(writes, task.Put(record.Node, record))
	}
	conditions := slices.Concat(definitions.conditions, c.noneChanged())
	return w.commit(records.WithRevision(ctx, saved), "store group "+g.Name, conditions, slices.Concat(writes, definitions.writes)...)
}

// takeSaved fails if an attempt from other files has given the group another salt.
func (p *definitions) takeSaved(ctx context.Context, saved map[string][]byte) error {
	p.salt = saved[saltID]
	if len(p.salt) == 0 {
		return fmt.Errorf("the saved cluster lacks a part of %s", p.group)
	}
	stored, err := p.store.get(ctx, keys.Definition(p.group, saltID))
	if err != nil {
		return err
	}
	if stored != nil && !slices.Equal(stored, p.salt) {
		return fmt.Errorf("another project has been deployed as %s in this cluster; run 'appctl restore' in the directory of the right one", p.group)
	}
	maps.Copy(p.fresh, saved)
	delete(p.fresh, saltID)
	return nil
}

// Clash returns the first problem that a node has only with both of two configs, or "".
func Clash(a, b plan.SavedGroup) string {
	problemsOf := func(groups ...plan.SavedGroup) []string {
		var report document.Report
		model := provision.NewModel(nil) // what it reports for the lack of applets, it reports for either config alone too
		for _, g := range groups {
			model.Put(g.Name, provision.Document{Name: g.Name, Text: g.Document}, &report)
		}
		return lists.Map(report.Errors(), document.Problem.String)
	}
	known := slices.Concat(problemsOf(a), problemsOf(b))
	return lists.First(problemsOf(b, a), func(problem string) bool { return !slices.Contains(known, problem) })
}
