package records

import (
	"context"
	"maps"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A service that declares no data has no data node. If one node runs its whole application, that node stands in for the
// data node in backups and restores. See project.Service.UndeclaredMounts.

// NodesOfAll returns the sorted names of the nodes that run any of some services.
func (m *Cache) NodesOfAll(selector rollout.Selector, services []project.Placement) []string {
	nodes := lists.FlatMap(services, func(p project.Placement) []string { return m.NodesFor(selector, p) })
	return slices.Compact(slices.Sorted(slices.Values(nodes)))
}

// SoleDataNode returns the node that runs all of some services, or the zero value if another runs any.
func (m *Cache) SoleDataNode(selector rollout.Selector, services []project.Placement) project.DataNode {
	if nodes := m.NodesOfAll(selector, services); len(nodes) == 1 {
		return m.DataNodeNamed(nodes[0])
	}
	return project.DataNode{}
}

// DataNodeOrSole is DataNodeIn with SoleDataNode for a service that has no data node.
func (m *Cache) DataNodeOrSole(r rollout.Revision, service string) project.DataNode {
	dataNode := DataNodeIn(r, service)
	if dataNode == (project.DataNode{}) && slices.ContainsFunc(r.Services, func(p project.Placement) bool { return p.Name == service }) {
		return m.SoleDataNode(r.Selector, r.Services)
	}
	return dataNode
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

// IsDataNodeOrSole asks a quorum whether DataNodeOrSole of a deployed service is a node.
func IsDataNodeOrSole(ctx context.Context, store clientv3.KV, group, service, node string) (bool, error) {
	goal, _, err := ReadGoal(ctx, store, group)
	if err != nil {
		return false, err
	}
	if dataNode := DataNodeIn(goal, service); dataNode != (project.DataNode{}) {
		return dataNode.Node == node, nil
	}
	return IsSoleNode(ctx, store, goal, node)
}
