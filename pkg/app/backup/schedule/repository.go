package schedule

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/app/supply"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// ReadLineage needs no quorum. It returns the zero value for a key that is missing.
func ReadLineage[T savedcluster.Recovery | time.Time](ctx context.Context, store clientv3.KV, key keyspace.Key[T]) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	value, err := key.FetchValue(ctx, store, keyspace.Stale())
	if err != nil {
		return value, fmt.Errorf("cannot read %s from the store: %w", key, err)
	}
	return value, nil
}

// Identify tells a repository which cluster and which node use it.
func (t *Task) Identify(ctx context.Context, r *repository.Repository) error {
	cluster, err := transfer.ClusterID(ctx, t.Store)
	r.IdentifyAs(transfer.Owner{Cluster: cluster, Group: t.Group, Service: r.Service.Name}, t.NodeName)
	r.Census = func(ctx context.Context) (restic.Census, error) { return t.census(ctx, cluster) }
	return err
}

// census asks a quorum, because a node that has just joined must count as a member.
func (t *Task) census(ctx context.Context, cluster string) (restic.Census, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	c := restic.Census{Cluster: cluster}
	recovery, err := ReadLineage(ctx, t.Store, records.Recovery)
	if err != nil {
		return c, err
	}
	c.Replaced = lists.Map(recovery.Replaces, func(a savedcluster.Ancestor) string { return a.ID })
	c.Members, err = registry.Nodes.FetchNames(ctx, t.Store)
	if err != nil {
		return c, fmt.Errorf("cannot list the nodes: %w", err)
	}
	names, err := runs.Records.Below(t.Group+".").FetchNames(ctx, t.Store)
	if err != nil {
		return c, fmt.Errorf("cannot list the last runs: %w", err)
	}
	c.Known = lists.Map(names, func(name string) string { return path.Base(path.Dir(name)) }) // they end with NODE/last
	return c, nil
}

// Repository is for a service that the node runs. With an error it returns nil only if that has no backups here.
// The request may have other settings for it.
func (t *Task) Repository(ctx context.Context, o *operation.Operation, request transfer.Backup) (*repository.Repository, error) {
	s, err := t.DefinitionWithBackups(ctx) // AFTER the wait for a move
	if err != nil {
		return nil, err
	}
	r, err := repository.Of(o, s)
	if err != nil {
		return r, err
	}
	settings, isNew := request.Settings[s.Name]
	if !isNew {
		settings = *r.Settings
	}
	if settings.IsInherited {
		access, err := supply.GetBackupAccess(ctx, local.Root(t.Node.Root), t.Group)
		if err != nil {
			return r, err
		}
		settings = settings.WithAccess(access)
		s.Hidden = slices.Concat(s.Hidden, access.Secrets())
	}
	s.Hidden = slices.Concat(s.Hidden, request.Hidden)
	if s.Inherited != nil {
		s.Inherited = &settings
	} else if isNew {
		s.DeclaredTasks.Backup = new(settings)
	}
	r.Settings, r.Service = &settings, s
	if err := t.getImages(ctx, s); err != nil {
		return r, err
	}
	return r, t.Identify(ctx, r)
}
