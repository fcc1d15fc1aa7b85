package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file fits the selectors and constraints of several nodes on one. The node gets labels where that is enough, because a
// selector that stays as it was also fits the owner's files at the next deploy.

// RestoredLabel is granted with the value "true" if a secret needs it. The selector of a secret cannot name a node.
const RestoredLabel = "restored"

func (n LostNode) facts() registry.Labels { return project.Facts(n.Labels, n.Name, "", n.IsReplica) }

func (l LostCluster) selects(selector rollout.Selector) bool {
	return slices.ContainsFunc(l.Nodes, func(n LostNode) bool { return selector.Matches(n.facts()) })
}

func (c *Recovery) fit(lost LostCluster, to Successor) error {
	byName, err := rollout.ParseSelector(project.NameLabel + "=" + to.Name)
	if err != nil {
		return fmt.Errorf("cannot plan for the node: %w", err)
	}
	node := LostNode{Name: to.Name, Labels: registry.Labels{}, IsReplica: true}
	maps.Copy(node.Labels, to.Labels)
	c.Labels = registry.Labels{}
	if !to.KeepsLabels {
		c.chooseLabels(lost, node)
		c.reselectSecrets(lost, node)
	}
	for _, r := range c.Groups {
		r.fit(lost, node.facts(), byName, to)
	}
	return nil
}

// chooseLabels adds to the node each label of the lost nodes that does no harm, with the value that most selectors need.
func (c *Recovery) chooseLabels(lost LostCluster, node LostNode) {
	values := map[string][]string{}
	for _, n := range lost.Nodes {
		for key, value := range n.Labels {
			values[key] = append(values[key], value)
		}
	}
	selectors := slices.Collect(maps.Values(lost.Secrets))
	for _, r := range c.Groups {
		selectors = append(selectors, r.Selector)
		for _, e := range r.manifest.Services {
			selectors = append(selectors, e.Constraints)
		}
	}
	// misfits counts the selectors that have matched and would not, or the reverse.
	misfits := func() (count int) {
		for _, selector := range selectors {
			if selector.Matches(node.facts()) != lost.selects(selector) {
				count++
			}
		}
		return count
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if _, isGiven := node.Labels[key]; isGiven || len(node.Labels) >= registry.MaxLabels-1 { // one is for RestoredLabel
			continue
		}
		node.Labels[key], c.Labels[key] = values[key][0], values[key][0]
	}
	// A selector may need several labels, so this starts with all, and then changes or drops one at a time.
	for _, key := range slices.Sorted(maps.Keys(c.Labels)) {
		fewest := misfits()
		for _, value := range values[key] {
			node.Labels[key] = value
			if count := misfits(); count < fewest {
				fewest, c.Labels[key] = count, value
			}
		}
		delete(node.Labels, key)
		if misfits() < fewest {
			delete(c.Labels, key)
			continue
		}
		node.Labels[key] = c.Labels[key]
	}
}

func (c *Recovery) reselectSecrets(lost LostCluster, node LostNode) {
	for _, name := range slices.Sorted(maps.Keys(lost.Secrets)) {
		if selector := lost.Secrets[name]; lost.selects(selector) && !selector.Matches(node.Labels) {
			c.Reselected = append(c.Reselected, name)
		}
	}
	if len(c.Reselected) > 0 {
		node.Labels[RestoredLabel], c.Labels[RestoredLabel] = "true", "true"
	}
}

// isForEveryNode reports whether all lost nodes have had the whole group. It then conflicts with no other, and has no data to place.
func (r *GroupRecovery) isForEveryNode() bool {
	hasConstraints := slices.ContainsFunc(r.manifest.Services, func(e project.Entry) bool { return len(e.Constraints) > 0 })
	return len(r.Selector) == 0 && !hasConstraints && !r.declaresData()
}

func (r *GroupRecovery) fit(lost LostCluster, facts registry.Labels, byName rollout.Selector, to Successor) {
	saved := r.Selector
	if !r.IsApplication() && !lost.selects(saved) {
		r.IsIdle = true
		if saved.Matches(facts) {
			r.refusef("no lost node had this config, and its selector %q matches %s; set it again with 'nodectl group set' if you need it", saved, to.Name)
		}
		return
	}
	if !saved.Matches(facts) || to.HasPeers && !r.isForEveryNode() {
		r.Selector = byName
	}
	isByName := slices.ContainsFunc(lost.Nodes, func(n LostNode) bool { return saved.String() == project.NameLabel+"="+n.Name })
	switch {
	case slices.Equal(r.Selector, saved), isByName, r.Name == project.ProxyGroup: // no file has the selector of those
	case len(saved) == 0:
		r.notef("it gets the selector %q, because the cluster has other nodes by now; add that to its x-corebox before the next deploy", byName)
	default:
		r.notef("its selector %q becomes %q; if your files have that selector, change it before the next deploy", saved, byName)
	}
	for _, e := range r.manifest.Services {
		if !e.Constraints.Matches(facts) {
			r.Pinned = append(r.Pinned, e.Name)
			r.notef("service %s runs on %s, which does not match its constraints (%s); if your files have them, change them before the next deploy", e.Name, to.Name, e.Constraints)
		}
	}
}
