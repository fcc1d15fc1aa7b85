package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file fits the selectors and constraints of several nodes on one. The node gets labels where that is enough. Any other
// selector gives way to the node's name, and package catalog keeps it so while the owner's files have that selector.

// RestoredLabel is granted with the value "true" if a secret needs it. A name earns a secret only with an admission.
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
		taken := lost
		if to.TakesOnePlace {
			taken.Nodes = lists.Filter(lost.Nodes, func(n LostNode) bool { return n.Name == to.Name })
		}
		c.chooseLabels(taken, node)
		c.reselectSecrets(taken, node)
	}
	for _, r := range c.Groups {
		if !r.IsIdle {
			r.fit(lost, node.facts(), byName, to)
		}
	}
	return nil
}

// chooseLabels adds to the node each label of the lost nodes that does no harm. It gets all labels of a lost node with its
// name, because a corebox.yaml may give it those. The nodes with most secrets come next, because no node stands in for a secret.
func (c *Recovery) chooseLabels(lost LostCluster, node LostNode) {
	ofSecrets := slices.Collect(maps.Values(lost.Secrets))
	selectors := slices.Concat(ofSecrets, lists.Map(c.Groups, func(r *GroupRecovery) rollout.Selector { return r.Selector }))
	// misfits counts the selectors that have matched and would not, or the reverse.
	misfits := func() (count int) {
		for _, selector := range selectors {
			if selector.Matches(node.facts()) != lost.selects(selector) {
				count++
			}
		}
		return count
	}
	namesake := lists.First(lost.Nodes, func(n LostNode) bool { return n.Name == node.Name })
	secretsOf := func(n LostNode) int {
		return lists.Count(ofSecrets, func(s rollout.Selector) bool { return s.Matches(n.Labels) })
	}
	bySecrets := slices.SortedStableFunc(slices.Values(lost.Nodes), func(a, b LostNode) int { return secretsOf(b) - secretsOf(a) })
	for _, n := range append([]LostNode{namesake}, bySecrets...) {
		for _, key := range slices.Sorted(maps.Keys(n.Labels)) {
			if _, isGiven := node.Labels[key]; isGiven || len(node.Labels) >= registry.MaxLabels-1 { // one is for RestoredLabel
				continue
			}
			before := misfits()
			node.Labels[key] = n.Labels[key]
			if n.Name != node.Name && misfits() > before {
				delete(node.Labels, key)
				continue
			}
			c.Labels[key] = n.Labels[key]
		}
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
	if !slices.Equal(r.Selector, saved) && r.Name != project.ProxyGroup {
		r.notef("%s stands in for its selector %q, until another node matches that", to.Name, saved)
	}
	for _, e := range r.manifest.Services {
		isRival := func(n LostNode) bool {
			return n.Name != to.Name && r.Selector.Matches(n.facts()) && e.Constraints.Matches(n.facts())
		}
		switch {
		case !e.Constraints.Matches(facts):
			r.Pinned = append(r.Pinned, e.Name)
			r.notef("%s stands in for the constraints %q of service %s, until another node matches them", to.Name, e.Constraints, e.Name)
		case to.TakesOnePlace && e.DataNode.Node != "" && slices.ContainsFunc(lost.Nodes, isRival): // no data tells those nodes apart yet
			r.Pinned = append(r.Pinned, e.Name)
		}
	}
}
