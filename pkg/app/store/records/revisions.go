package records

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// InEffect returns the revision that a group's nodes are brought to: the latest or, if that has
// failed, the last that was done. Without such a revision it returns the zero value.
func (m *Cache) InEffect(name string) rollout.Revision {
	latest := m.Groups[name].Latest()
	if r := m.Rollouts[name]; latest.Is(r.Target) {
		return r.Goal()
	}
	return latest
}

// LacksConsent reports whether a node has refused the revision on its way for a risk that nobody could be asked about.
func (m *Cache) LacksConsent(group string) bool {
	for _, p := range m.Progress {
		if f := p.Failures[group]; f.LacksConsent() && f.Revision == m.Rollouts[group].Target.Number {
			return true
		}
	}
	return false
}

// WasDone reports whether the rollout of a revision has succeeded.
func (m *Cache) WasDone(group string, r rollout.Revision) bool {
	state := m.Rollouts[group]
	return r.Is(state.Stable) || state.History.Earlier[r.Number] == rollout.Done
}

// NodesFor returns the sorted names of the nodes that a service belongs on, in a revision with this selector.
func (m *Cache) NodesFor(selector rollout.Selector, p project.Placement) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.Nodes)), func(name string) bool {
		return !selector.Matches(m.Nodes[name].Labels) || !p.Matches(m.Nodes[name].Labels)
	})
}

// DataNodeNamed returns the DataNode that identifies a member of the cluster.
func (m *Cache) DataNodeNamed(node string) project.DataNode {
	return project.DataNode{Node: node, Machine: m.Nodes[node].MachineID}
}

// IsLost reports whether the node that has some data is down, removed, or replaced by another of the same name.
func (m *Cache) IsLost(dataNode project.DataNode) bool {
	_, isUp := m.Live[dataNode.Node]
	return dataNode != project.DataNode{} && (!isUp || m.DataNodeNamed(dataNode.Node) != dataNode)
}

// NodesOfServices returns where each service of a revision belongs.
func NodesOfServices(r rollout.Revision, nodes []registry.Entry) map[string][]string {
	placed := map[string][]string{}
	for _, n := range nodes {
		facts := WithFacts(n.Node).Labels
		for _, s := range r.Services {
			if r.Selector.Matches(facts) && s.Matches(facts) {
				placed[s.Name] = append(placed[s.Name], n.Name)
			}
		}
	}
	return placed
}

// DataNodeIn returns the node that has a service's data in a revision, or the zero value.
func DataNodeIn(r rollout.Revision, service string) project.DataNode {
	return lists.First(r.Services, func(p project.Placement) bool { return p.Name == service }).DataNode
}
