package schedule

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/supply"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// ReadLineage needs no quorum. It returns the zero value for a key that is missing.
func ReadLineage[T savedcluster.Recovery | time.Time](ctx context.Context, store clientv3.KV, key string) (value T, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	reply, err := store.Get(ctx, key, clientv3.WithSerializable())
	if err == nil && len(reply.Kvs) > 0 {
		err = json.Unmarshal(reply.Kvs[0].Value, &value)
	}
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
	recovery, err := ReadLineage[savedcluster.Recovery](ctx, t.Store, layout.Recovery)
	if err != nil {
		return c, err
	}
	for _, ancestor := range recovery.Replaces {
		c.Replaced = append(c.Replaced, ancestor.ID)
	}
	members, err := t.Store.Get(ctx, layout.Nodes, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return c, fmt.Errorf("cannot list the nodes: %w", err)
	}
	for _, kv := range members.Kvs {
		c.Members = append(c.Members, strings.TrimPrefix(string(kv.Key), layout.Nodes))
	}
	records, err := t.Store.Get(ctx, layout.Runs+t.Group+".", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return c, fmt.Errorf("cannot list the last runs: %w", err)
	}
	for _, kv := range records.Kvs { // which end with NODE/last
		c.Known = append(c.Known, path.Base(path.Dir(string(kv.Key))))
	}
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
