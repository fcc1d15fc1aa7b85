package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file stores the cluster's setting for backups, and reads its credentials.

// ErrNoBackups says that the cluster has no setting.
var ErrNoBackups = errors.New("the cluster has no destination for backups; 'appctl backups DESTINATION' gives it one")

// BackupAccess returns the setting with its credentials. It needs an operator.
func (c *Catalog) BackupAccess(ctx context.Context) (setting project.ClusterBackup, err error) {
	value, err := c.store.get(ctx, layout.BackupsAccess)
	if err != nil {
		return setting, fmt.Errorf("cannot read the cluster's setting for backups: %w", err)
	}
	if json.Unmarshal(value, &setting) != nil {
		return setting, ErrNoBackups
	}
	return setting, nil
}

// WithAccess prepares services for a request. It puts the backups that they inherit into their definitions, with the credentials.
func (c *Catalog) WithAccess(ctx context.Context, group string, services []project.Service) ([]project.Service, error) {
	services = slices.Clone(services)
	for i, s := range services {
		b := s.Tasks().Backup
		if b == nil || !b.IsInherited || b.Environment[project.PasswordVariable] != "" {
			continue
		}
		setting, err := c.BackupAccess(ctx)
		if err != nil {
			return nil, err
		}
		access := setting.For(group)
		services[i].Hidden = slices.Concat(s.Hidden, access.Secrets())
		services[i].DeclaredTasks.Backup = new(b.WithAccess(access))
	}
	return services, nil
}

// SetBackups stores the setting, or deletes it for nil. It fails with ErrStale if that has changed since it was read.
func (w Writer) SetBackups(ctx context.Context, c *Catalog, setting *project.ClusterBackup) error {
	ops := []clientv3.Op{clientv3.OpDelete(layout.Backups), clientv3.OpDelete(layout.BackupsAccess), clientv3.OpDelete(savedcluster.Records, clientv3.WithPrefix())}
	if setting != nil {
		public, _ := json.Marshal(setting.Public()) // no field can fail
		whole, _ := json.Marshal(setting)           // likewise
		ops = []clientv3.Op{clientv3.OpPut(layout.Backups, string(public)), clientv3.OpPut(layout.BackupsAccess, string(whole))}
	}
	if err := w.commit(ctx, "store the setting for backups", []clientv3.Cmp{c.Unchanged(layout.Backups)}, ops...); err != nil {
		return err
	}
	return c.Refresh(ctx)
}
