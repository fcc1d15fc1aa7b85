package records

import (
	"context"
	"maps"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A service that declares no data has no home. If one node runs its whole application, that node stands in for the
// home in backups and restores. See project.Service.UndeclaredMounts.

// NodesOfAll returns the sorted names of the nodes that run any of some services.
func (m *Cache) NodesOfAll(selector rollout.Selector, services []project.Placement) (nodes []string) {
	for _, p := range services {
		nodes = append(nodes, m.NodesFor(selector, p)...)
	}
	return slices.Compact(slices.Sorted(slices.Values(nodes)))
}

// SoleHome returns the node that runs all of some services, or the zero value if another runs any.
func (m *Cache) SoleHome(selector rollout.Selector, services []project.Placement) project.Home {
	if nodes := m.NodesOfAll(selector, services); len(nodes) == 1 {
		return m.HomeAt(nodes[0])
	}
	return project.Home{}
}

// HomeOrSole is HomeIn with SoleHome for a service that has no home.
func (m *Cache) HomeOrSole(r rollout.Revision, service string) project.Home {
	home := HomeIn(r, service)
	if home == (project.Home{}) && slices.ContainsFunc(r.Services, func(p project.Placement) bool { return p.Name == service }) {
		return m.SoleHome(r.Selector, r.Services)
	}
	return home
}

// IsSoleNode asks a quorum whether a node runs services of a revision, and no other node does.
func IsSoleNode(ctx context.Context, store clientv3.KV, r rollout.Revision, node string) (bool, error) {
	entries, _, err := registry.List(ctx, store)
	if err != nil {
		return false, err
	}
	nodes := slices.Concat(slices.Collect(maps.Values(NodesOfServices(r, entries)))...)
	return slices.Equal(slices.Compact(nodes), []string{node}), nil
}

// IsHomeOrSole asks a quorum whether HomeOrSole of a deployed service is a node.
func IsHomeOrSole(ctx context.Context, store clientv3.KV, group, service, node string) (bool, error) {
	goal, _, err := ReadGoal(ctx, store, group)
	if err != nil {
		return false, err
	}
	if home := HomeIn(goal, service); home != (project.Home{}) {
		return home.Node == node, nil
	}
	return IsSoleNode(ctx, store, goal, node)
}
