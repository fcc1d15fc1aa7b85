package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// After a loss, a selector in the owner's files may match no node, or the wrong one. The recovery then stores the name of a node
// in its place, and the revision remembers the selector. Files that still have it mean that node, until another node matches.
// See docs/adr/0181-replacing-a-node.md.

// ofGroup is the key of the group's own selector in rollout.Revision.Declared.
const ofGroup = ""

// declared returns the draft with the selector that the owner's files had at the last recovery.
func (d Draft) declared() Draft {
	if old, isReplaced := d.Declared[ofGroup]; isReplaced {
		d.Selector = old.Selector
	}
	return d
}

// matching returns the nodes that the selector of a draft and some constraints match.
func (c *Catalog) matching(d Draft, constraints rollout.Selector) []string {
	return c.NodesFor(d.Selector, project.Placement{Constraints: constraints})
}

// remember records a selector that is being replaced. After several losses it keeps the first, which is the owner's.
func (d *Draft) remember(key string, selector rollout.Selector, matched []string) {
	all := map[string]rollout.Declared{key: {Selector: selector, Matched: matched}}
	maps.Copy(all, d.Declared)
	d.Declared = all
}

// keepReplacements gives a draft and its entries the nodes that stand in for their selectors, and forgets the others.
func (c *Catalog) keepReplacements(d *Draft, entries []project.Entry) {
	now, remembered := c.InEffect(d.Group), d.Declared
	d.Declared = nil
	resolve := func(key string, wanted, inEffect rollout.Selector, matched []string) rollout.Selector {
		old, isReplaced := remembered[key]
		isUnchanged := slices.Equal(wanted, old.Selector)
		hasNewNode := slices.ContainsFunc(matched, func(node string) bool { return !slices.Contains(old.Matched, node) })
		switch {
		case !isReplaced:
		case !isUnchanged && nodeNamedBy(wanted) != "": // the draft has the replacement already
			d.remember(key, old.Selector, old.Matched)
		case isUnchanged && !hasNewNode && nodeNamedBy(inEffect) != "":
			const format = "since its recovery, %s stands in for %q; that ends when another node matches it, or your files change it"
			c.WarnOnce(d.Group, fmt.Sprintf(format, nodeNamedBy(inEffect), wanted))
			d.remember(key, old.Selector, old.Matched)
			return inEffect
		}
		return wanted
	}
	d.Selector = resolve(ofGroup, d.Selector, now.Selector, c.matching(*d, nil))
	for i, e := range entries {
		placed := lists.First(now.Services, func(p project.Placement) bool { return p.Name == e.Name })
		entries[i].Constraints = resolve(e.Name, e.Constraints, placed.Constraints, c.matching(*d, e.Constraints))
	}
}
