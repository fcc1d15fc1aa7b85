//go:build !client

package discovery

import (
	"context"
	"encoding/json"
	"net/netip"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/zone"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// followServices copies the services into the zone, and shows the publisher its own keys.
func (d *daemon) followServices(ctx context.Context) {
	apply := func(services zone.Services, kv *mvccpb.KeyValue) {
		d.publisher.Observe(kv)
		if err := applyService(services, kv); err != nil {
			d.Log.WithError(err).Warn("ignoring a key that is not a service")
		}
	}
	mirror.Follow(ctx, d.Store, keyspace.Prefix(service.Prefix), mirror.Follower{
		Load: func() (func(*mvccpb.KeyValue), func()) {
			services := zone.Services{}
			return func(kv *mvccpb.KeyValue) { apply(services, kv) }, func() {
				d.publisher.ObserveMissing(services.Has)
				d.server.Update(func(z *zone.Zone) { z.Services = services })
			}
		},
		Change: func(events []*mvccpb.Event) {
			d.server.Update(func(z *zone.Zone) {
				for _, event := range events {
					apply(z.Services, event.Kv)
				}
			})
		},
		Failed: func(err error) {
			d.Log.WithError(err).Warn("cannot follow the store; DNS answers from the last known state")
		},
	})
}

// followNodes copies all members into the zone, also those that are down.
func (d *daemon) followNodes(ctx context.Context) {
	apply := func(nodes zone.Nodes, kv *mvccpb.KeyValue) {
		name := strings.TrimPrefix(string(kv.Key), layout.Nodes)
		var n registry.Node
		delete(nodes, name)
		err := json.Unmarshal(kv.Value, &n)
		if err == nil && n.Address.IsValid() && registry.CheckName(name) == nil {
			nodes[name] = []netip.Addr{n.Address}
			if n.SecondAddress.IsValid() {
				nodes[name] = append(nodes[name], n.SecondAddress)
			}
		}
	}
	mirror.Follow(ctx, d.Store, keyspace.Prefix(layout.Nodes), mirror.Follower{
		Load: func() (func(*mvccpb.KeyValue), func()) {
			nodes := zone.Nodes{}
			return func(kv *mvccpb.KeyValue) { apply(nodes, kv) }, func() {
				d.noteNodes(nodes)
				d.server.Update(func(z *zone.Zone) { z.Nodes = nodes })
			}
		},
		Change: func(events []*mvccpb.Event) {
			d.server.Update(func(z *zone.Zone) {
				for _, event := range events {
					apply(z.Nodes, event.Kv)
				}
				d.noteNodes(z.Nodes)
			})
		},
		Failed: func(err error) { d.Log.WithError(err).Debug("cannot follow the nodes") },
	})
}
