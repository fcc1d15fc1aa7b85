//go:build !client

package group

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// HasData asks a quorum whether a node has the data of a deployed service, even if it does not run that now.
func HasData(ctx context.Context, store clientv3.KV, group, service, node string) (bool, error) {
	goal, _, err := readGoal(ctx, store, group)
	return slices.ContainsFunc(goal.Services, func(p project.Placement) bool { return p.Name == service && p.Home.Node == node }), err
}
