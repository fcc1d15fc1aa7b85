package dashboard

import (
	"context"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// readRebooting names the nodes that are stopping, or down for a planned reboot. A node's announcement can outlast
// the reboot, and must not excuse a crash of the next boot.
func readRebooting(ctx context.Context, store clientv3.KV, nodes []overview.Node) ([]string, error) {
	announcements, _, err := registry.Reboots.Fetch(ctx, store, keyspace.Stale())
	if err != nil {
		return nil, fmt.Errorf("cannot read the planned reboots: %w", err)
	}
	names := []string{}
	for _, n := range nodes {
		if slices.Contains(n.DrainedBy, string(drainer.Shutdown)) { // its services stop before it does
			names = append(names, n.Name)
		}
	}
	for _, a := range announcements {
		node := lists.First(nodes, func(n overview.Node) bool { return n.Name == a.Name })
		if node.Health != overview.Down {
			continue
		}
		later, _, err := events.List(ctx, store, events.After(a.Revision), keyspace.Stale())
		if err != nil {
			return nil, err
		}
		// The event of a boot can arrive before the node's status does.
		boot, hasBooted := lists.Find(later, events.Filter{Verb: "boot", Target: "node/" + a.Name}.Matches)
		hasBeenBack := hasBooted && node.LastSeen.After(boot.Time)
		if !hasBeenBack {
			names = append(names, a.Name)
		}
	}
	return names, nil
}
