package records

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Unpaid returns the data that is still owed to an application, by service.
func (m *Cache) Unpaid(group string) datarecord.Group {
	return datarecord.Unpaid(group, m.Debts[group], m.Places)
}

// PlacesOf returns the records of the services in a revision whose data is on one node, or is owed.
func (m *Cache) PlacesOf(group string, r rollout.Revision) datarecord.Group {
	all := datarecord.Group{}
	for _, s := range r.Services {
		var found []datarecord.Service
		for _, node := range slices.Sorted(maps.Keys(m.Places)) {
			record, hasRecord := m.Places[node][group][s.Name]
			_, isMember := m.Nodes[node]
			if hasRecord && (s.DataNode.Node == node || s.DataNode.Node == "" && isMember) {
				found = append(found, record)
			}
		}
		if len(found) == 1 {
			all[s.Name] = found[0]
		}
	}
	maps.Copy(all, m.Unpaid(group))
	return all
}

// IsDataNode reports whether a rollout has some service's data on a node, which need not be a member.
func (m *Cache) IsDataNode(node string) bool {
	isThere := func(p project.Placement) bool { return p.DataNode.Node == node }
	for _, r := range m.Rollouts {
		if slices.ContainsFunc(r.Target.Services, isThere) || slices.ContainsFunc(r.Stable.Services, isThere) {
			return true
		}
	}
	return false
}
