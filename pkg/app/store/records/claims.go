package records

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// ReadGoal returns the revision in effect, and the group's claim at the same moment.
func ReadGoal(ctx context.Context, store clientv3.KV, group string) (goal rollout.Revision, claim transfer.Claim, err error) {
	c := New()
	c.Ranges = []keyspace.Range{transfer.Claims.At(group).Range(), keys.Specs.At(group).Range(), keys.Rollouts.At(group).Range()}
	if err := c.Load(ctx, store); err != nil {
		return goal, claim, err
	}
	return c.InEffect(group), c.Claims[group], nil
}

// Places reports whether a revision has a service, and ties it to no other node.
func Places(r rollout.Revision, service, node string) bool {
	return slices.ContainsFunc(r.Services, func(p project.Placement) bool {
		isElsewhere := p.DataNode != project.DataNode{} && p.DataNode.Node != node
		return p.Name == service && !isElsewhere
	})
}

// Belongs asks a quorum whether a service that a node has is still that node's.
func Belongs(ctx context.Context, store clientv3.KV, group, service, node string) (bool, error) {
	goal, _, err := ReadGoal(ctx, store, group)
	return Places(goal, service, node), err
}

// HasData asks a quorum whether a node has the data of a deployed service, even if it does not run that now.
func HasData(ctx context.Context, store clientv3.KV, group, service, node string) (bool, error) {
	goal, _, err := ReadGoal(ctx, store, group)
	return slices.ContainsFunc(goal.Services, func(p project.Placement) bool { return p.Name == service && p.DataNode.Node == node }), err
}
