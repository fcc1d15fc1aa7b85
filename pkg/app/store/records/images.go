package records

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// NodesWithImage returns the nodes that are up, and to which a revision gives one of its services with an image.
func (m *Cache) NodesWithImage(r rollout.Revision, services []project.Service, image project.Image) (nodes []registry.Node) {
	hasImage := func(p project.Placement) bool {
		return slices.ContainsFunc(services, func(s project.Service) bool {
			return s.Name == p.Name && slices.ContainsFunc(s.Images, func(i project.Image) bool { return i.Pinned == image.Pinned })
		})
	}
	users := slices.DeleteFunc(slices.Clone(r.Services), func(p project.Placement) bool { return !hasImage(p) })
	for _, name := range slices.Sorted(maps.Keys(m.Live)) {
		n, isMember := m.Nodes[name]
		runsIt := slices.ContainsFunc(users, func(p project.Placement) bool { return p.Matches(n.Labels) })
		if isMember && runsIt && r.Selector.Matches(n.Labels) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}
