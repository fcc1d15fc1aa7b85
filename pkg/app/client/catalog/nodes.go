package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file chooses the nodes of a project that does not choose them itself.

// OnlyNode returns the node of a draft whose selector is just that node's name, or "".
func (d Draft) OnlyNode() string { return nodeNamedBy(d.Selector) }

func nodeNamedBy(selector rollout.Selector) string {
	name, isByName := strings.CutPrefix(selector.String(), project.NameLabel+"=")
	if !isByName || len(selector) > 1 {
		return ""
	}
	return name
}

// onNode returns a draft that selects one node.
func (c *Catalog) onNode(d Draft, node string) (_ Draft, err error) {
	if _, exists := c.Nodes[node]; !exists {
		return d, registry.UnknownError(node)
	}
	if d.declared().OnlyNode() == node { // so nothing stands in for it any more
		d.Declared = nil
	}
	d.Selector, err = rollout.ParseSelector(project.NameLabel + "=" + node)
	return d, err
}

// onIdlestNode takes the node with the fewest groups, among the nodes that are up and can have the project.
func (c *Catalog) onIdlestNode(ctx context.Context, d Draft) (Draft, error) {
	var refusal error
	for _, node := range slices.SortedFunc(maps.Keys(c.Live), func(a, b string) int {
		return cmp.Or(len(c.Progress[a].Held)-len(c.Progress[b].Held), strings.Compare(a, b))
	}) {
		pinned, err := c.onNode(d, node)
		if err == nil {
			_, err = c.Place(ctx, pinned)
		}
		if err == nil {
			return pinned, nil
		}
		refusal = cmp.Or(refusal, err)
	}
	return d, cmp.Or(refusal, errors.New("no node is up; see 'nodectl nodes'"))
}

// RequireUpdated refuses a node that is down, or whose release is before version.Previous.
func (c *Catalog) RequireUpdated(node string) error {
	_, isMember := c.Nodes[node]
	switch _, isUp := c.Live[node]; {
	case !isMember:
		return registry.UnknownError(node)
	case !isUp:
		return fmt.Errorf("%s is down", node)
	}
	return c.checkRelease(node)
}

// Pin ties some services to a node, whatever their constraints. A project that runs on one node goes there as a whole.
func (c *Catalog) Pin(p *Project, names []string, to string) error {
	if err := c.RequireUpdated(to); err != nil {
		return err
	}
	if only := p.Draft.OnlyNode(); only != "" && only != to {
		return c.repin(p, names, to)
	}
	if !p.Draft.Selector.Matches(c.Nodes[to].Labels) {
		return fmt.Errorf("%s is not in %s, whose selector is %q; give it those labels first", to, c.Words.Subject(p.Draft.Group), p.Draft.Selector)
	}
	only, err := rollout.ParseSelector(project.NameLabel + "=" + to)
	if err != nil {
		return err
	}
	for _, name := range names {
		e := &p.Manifest.Services[p.Index(name)]
		if isLost := len(c.matching(p.Draft, e.Constraints)) == 0; isLost {
			p.Draft.remember(name, e.Constraints, nil)
		}
		e.Constraints = only
	}
	p.Draft.Text = p.Manifest.Encode()
	return nil
}

// KeepNode leaves a project that runs on one node there, although the draft is of a revision from before a move.
// If that node is lost, or the operator gives up its data, the earlier node is the way back to the earlier copy.
func (c *Catalog) KeepNode(ctx context.Context, d Draft) (Draft, error) {
	node := Draft{Revision: c.Rollouts[d.Group].Stable}.OnlyNode()
	if _, isUp := c.Live[node]; !isUp || len(d.Consents.EmptyVolumes) > 0 {
		return d, nil
	}
	if d.OnlyNode() == "" || d.OnlyNode() == node || !project.IsManifest(d.Text) {
		return d, nil
	}
	p, err := c.ProjectOf(ctx, d)
	if err != nil {
		return d, err
	}
	err = c.repin(&p, project.NamesOf(p.Services), node)
	p.Draft.Digest = rollout.Digest(p.Draft.Text)
	return p.Draft, err
}

// Relocation drafts a revision that runs a project on another node. It takes no data along.
func (c *Catalog) Relocation(ctx context.Context, group, node string) (Draft, error) {
	d, err := c.Edit(ctx, group, plan.Move, "move to "+node, nil, func(s project.Service) (project.Service, error) { return s, nil })
	if err != nil {
		return d, err
	}
	if d.OnlyNode() == "" {
		return d, fmt.Errorf("%s has no data to move, and labels choose its nodes; change its selector or constraints, and deploy it", group)
	}
	return c.onNode(d, node)
}

// repin takes a project that runs on one node to another as a whole.
func (c *Catalog) repin(p *Project, names []string, to string) (err error) {
	for i, s := range p.Services {
		if len(s.Data) > 0 && !slices.Contains(names, s.Name) {
			return fmt.Errorf("%s runs on one node, so service %s has to move too; name it, or first give the services deploy.placement.constraints", p.Draft.Group, s.Name)
		}
		if slices.Equal(p.Manifest.Services[i].Constraints, p.Draft.Selector) { // from a restore
			p.Manifest.Services[i].Constraints = nil
		}
	}
	if isLost := len(c.matching(p.Draft, nil)) == 0; isLost {
		p.Draft.remember(ofGroup, p.Draft.Selector, nil)
	}
	p.Draft.Text = p.Manifest.Encode()
	p.Draft, err = c.onNode(p.Draft, to)
	return err
}
