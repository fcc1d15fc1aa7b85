package overview

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Prefixes returns the keys that a Cluster is made of. The store's members, leader and alarms
// change without a key.
func Prefixes() []string {
	return []string{layout.Nodes, layout.Live, layout.Drains, layout.LastSeen, layout.Upgrades}
}

// Read needs a quorum.
func Read(ctx context.Context, store *clientv3.Client) (Cluster, error) {
	return read(ctx, store, true)
}

const issued keyspace.Map[authority.Credential] = layout.Credentials

// ReadCopy returns one replica's copy. Unless the caller knows of a quorum, every node's health is Unknown.
func ReadCopy(ctx context.Context, store *clientv3.Client, quorum bool) (Cluster, error) {
	return read(ctx, store, quorum, keyspace.Stale())
}

func read(ctx context.Context, store *clientv3.Client, quorum bool, options ...clientv3.OpOption) (Cluster, error) {
	entries, revision, err := registry.List(ctx, store, options...)
	if err != nil {
		return Cluster{}, err
	}
	members, err := store.MemberList(ctx, keyspace.Stale())
	if err != nil {
		return Cluster{}, fmt.Errorf("cannot list the store's members: %w", err)
	}
	// clientv3's Status would open a connection of its own.
	status, err := pb.NewMaintenanceClient(store.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return Cluster{}, fmt.Errorf("cannot read the store's status: %w", err)
	}
	f := facts{quorum: quorum, entries: entries, members: members.Members, leader: status.Leader, errors: status.Errors}
	f.orders, err = readAll(ctx, store, registry.Drains, options)
	if err != nil {
		return Cluster{}, err
	}
	f.lastSeen, err = readAll(ctx, store, registry.LastSeen, options)
	if err != nil {
		return Cluster{}, err
	}
	f.lastVersions, err = readAll(ctx, store, registry.LastVersions, options)
	if err != nil {
		return Cluster{}, err
	}
	credentials, err := readAll(ctx, store, issued, options)
	if err != nil {
		return Cluster{}, err
	}
	c := f.cluster()
	c.expiring = expiring(credentials, time.Now())
	exposure, err := authority.ReadExposure(ctx, store, time.Now(), options...)
	if err != nil {
		return Cluster{}, err
	}
	c.expiring = append(exposureFindings(exposure), c.expiring...)
	c.Revision = revision
	c.imageWarnings, err = readAll(ctx, store, records.ImageWarnings, options)
	if err != nil {
		return Cluster{}, err
	}
	c.declared, err = readAll(ctx, store, registry.Declarations, options)
	if err != nil {
		return Cluster{}, err
	}
	c.Upgrades, err = upgrades.Read(ctx, store, options...)
	if err != nil {
		return Cluster{}, err
	}
	c.proxyReports, err = records.ReadProxyReports(ctx, store)
	if err != nil {
		return Cluster{}, err
	}
	mark, err := notifyconf.NoAlerts.Fetch(ctx, store, options...)
	if err != nil {
		return Cluster{}, fmt.Errorf("cannot read %s: %w", layout.NoAlerts, err)
	}
	c.lacksAlerts = mark.Exists()
	recovery, err := records.ReadRecovery(ctx, store)
	if err != nil {
		return Cluster{}, err
	}
	c.followed, err = following.ReadCopy(ctx, store, recovery.IsRehearsal, options...)
	if err != nil {
		return Cluster{}, err
	}
	if time.Since(recovery.Time) < judge.RecoveryReminder {
		c.notBack = recovery.Pending
	}
	return c, nil
}

// readAll returns the values below a prefix by name, without those that it cannot decode.
func readAll[T any](ctx context.Context, store clientv3.KV, m keyspace.Map[T], options []keyspace.Option) (map[string]T, error) {
	values, err := m.FetchValues(ctx, store, options...)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", m, err)
	}
	return values, nil
}
