package dashboard

import (
	"context"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// readRebooting names the nodes that are down for a planned reboot. A node's announcement can outlast
// the reboot, and must not excuse a crash of the next boot.
func readRebooting(ctx context.Context, store clientv3.KV, nodes []overview.Node) ([]string, error) {
	announcements, _, err := registry.Reboots.Fetch(ctx, store, keyspace.Stale())
	if err != nil {
		return nil, fmt.Errorf("cannot read the planned reboots: %w", err)
	}
	names := []string{}
	for _, a := range announcements {
		isDown := slices.ContainsFunc(nodes, func(n overview.Node) bool { return n.Name == a.Name && n.Health == overview.Down })
		if !isDown {
			continue
		}
		later, _, err := events.List(ctx, store, events.After(a.Revision), keyspace.Stale())
		if err != nil {
			return nil, err
		}
		hasBooted := slices.ContainsFunc(later, events.Filter{Verb: "boot", Target: "node/" + a.Name}.Matches)
		if !hasBooted {
			names = append(names, a.Name)
		}
	}
	return names, nil
}
