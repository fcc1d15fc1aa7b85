package apps

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/run"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
)

// This file plans the labels of corebox.yaml. See docs/adr/0266-declared-labels.md.

func (a *DirectoryChange) planLabels(ctx context.Context) (*section, error) {
	var nodes map[string]registry.Node
	var declared map[string]registry.Declaration
	stored := keyspace.NewCopy(registry.Nodes.Into(&nodes), registry.Declarations.Into(&declared))
	if err := stored.Load(ctx, a.client.Store); err != nil {
		return nil, fmt.Errorf("cannot read the labels of the nodes: %w", err)
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(declared)), maps.Keys(a.dir.Cluster.Nodes))
	names = lists.Filter(names, func(name string) bool {
		old, wasDeclared := declared[name]
		return len(a.dir.Cluster.Nodes[name]) > 0 || wasDeclared && old.Origin == a.request.Origin
	})
	if len(names) == 0 {
		return nil, nil
	}
	slices.Sort(names)
	p := &section{content: rollout.Digest(fmt.Append(nil, a.dir.Cluster.Nodes))} // fmt sorts the keys
	var changes []run.Labelling
	for _, name := range slices.Compact(names) {
		change, err := a.labellingOf(name, declared[name], nodes[name])
		if err != nil {
			return nil, fmt.Errorf("node %s: %w", name, err)
		}
		if change == nil {
			continue
		}
		changes, p.lines = append(changes, *change), append(p.lines, name+": "+change.Text)
		if change.Node != nil {
			a.relabelled = append(a.relabelled, *change.Node)
		}
	}
	switch isDeployer := a.client.groups().IsDeployer(); {
	case len(changes) == 0:
		return p, nil
	case isDeployer && !a.request.DryRun:
		return nil, fmt.Errorf("a deployer cannot set labels, so an operator has to apply the directory first: %s", p.lines[0])
	case !isDeployer: // who cannot read the services of all groups
		a.addEffectsOfLabels(ctx, p)
	}
	p.run = func(ctx context.Context) error { return a.client.runner().Label(ctx, stored, changes) }
	return p, nil
}

// labellingOf takes the declaration and the node of a name, each of which may be zero. It returns nil if both stay as they are.
func (a *DirectoryChange) labellingOf(name string, old registry.Declaration, before registry.Node) (*run.Labelling, error) {
	wanted := registry.Declaration{Labels: a.dir.Cluster.Nodes[name], Origin: a.request.Origin}
	hasSameLabels, isFollowed := maps.Equal(old.Labels, wanted.Labels), a.request.Ledger != nil
	isOfAnother := len(old.Labels) > 0 && old.Origin != wanted.Origin
	if isOfAnother && !hasSameLabels && !isFollowed {
		const format = "it has the labels %s from the directory %q; remove it there or, to take it over, first give it exactly those labels here"
		return nil, fmt.Errorf(format, old.Labels, old.Origin)
	}
	if hasSameLabels && a.client.groups().IsDeployer() { // who undoes nothing that an operator has done
		return nil, nil
	}
	change := &run.Labelling{Name: name, Declaration: wanted, Text: "gets " + cmp.Or(wanted.Labels.String(), "no labels")}
	if len(old.Labels) > 0 && !hasSameLabels {
		change.Text += " instead of " + old.Labels.String()
	}
	if isOfAnother {
		change.Text += fmt.Sprintf("; taken over from the directory %q", old.Origin)
	}
	after := before
	if before.Name != "" {
		isRetry := isFollowed && before.EditedDuring == a.request.Commit.ID
		if err := after.Declare(wanted.Labels, !isRetry); err != nil {
			return nil, err
		}
		change.Node = &after
	}
	switch {
	case hasSameLabels && !isOfAnother && reflect.DeepEqual(before, after):
		return nil, nil
	case change.Node == nil:
		change.Text += "; no node has this name yet"
	case after.AwaitsAdmission(wanted.Labels):
		change.Text += "; they are granted only after 'nodectl admit " + name + "'"
	}
	return change, nil
}

// addEffectsOfLabels adds to a section what ProposeLabels would show for a.relabelled.
func (a *DirectoryChange) addEffectsOfLabels(ctx context.Context, p *section) {
	c := a.client
	all, err := c.groups().Relabellings(ctx, a.relabelled)
	if err != nil {
		c.Warn(err.Error())
		p.risks = append(p.risks, sectionRisk{id: "unknown", text: "it is unknown what this does to the groups", summary: "changes labels with an unknown effect"})
	}
	for _, r := range all {
		effect := r.Plan()
		group := effect.Application
		p.lines = append(p.lines, movesOf(r)...)
		for _, note := range effect.NoteTexts(c.Words) {
			p.lines = append(p.lines, group+": "+note)
		}
		for _, risk := range effect.Needing(plan.Intent{Verb: plan.Relabel, Words: c.Words}) {
			text := group + ": " + risk.Text(c.Words, group)
			p.risks = append(p.risks, sectionRisk{id: text, text: text, summary: plan.Summarize([]plan.Risk{risk}, group)})
		}
	}
	for _, n := range a.relabelled {
		c.warnEach(c.groups().FilesLeftOn(ctx, n))
	}
}

// awaitsLabels reports whether a draft selects by a new term while the file's labels are held up. It would go to the wrong nodes.
func (a *DirectoryChange) awaitsLabels(d catalog.Draft) bool {
	lacksConsent := func(p *section) bool {
		return p.result.Name == clusterfile.NodesSection && p.result.Outcome == Unconsented
	}
	areHeldUp := a.dir.Faults.Has(clusterfile.NodesSection) || slices.ContainsFunc(a.sections, lacksConsent)
	hasNewTerm := !termsOf(d.Revision).Covers(termsOf(a.client.groups().InEffect(d.Group)))
	return areHeldUp && hasNewTerm && d.OnlyNode() == ""
}

func termsOf(r rollout.Revision) rollout.Selector {
	terms := r.Selector
	for _, service := range r.Services {
		terms = slices.Concat(terms, service.Constraints)
	}
	return terms
}
