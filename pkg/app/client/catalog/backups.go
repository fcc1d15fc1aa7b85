package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file stores the cluster's setting for backups, and reads its credentials.

// ErrNoBackups says that the cluster has no setting.
var ErrNoBackups = errors.New("the cluster has no destination for backups; 'appctl backups DESTINATION' gives it one")

// BackupAccess returns the setting with its credentials. It needs an operator.
func (c *Catalog) BackupAccess(ctx context.Context) (project.ClusterBackup, error) {
	setting, err := c.store.get(ctx, keys.BackupsAccess)
	if err != nil {
		return project.ClusterBackup{}, fmt.Errorf("cannot read the cluster's setting for backups: %w", err)
	}
	if setting == nil {
		return project.ClusterBackup{}, ErrNoBackups
	}
	return *setting, nil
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
	ops := []keyspace.Write{runs.Setting.Delete(), keys.BackupsAccess.Delete(), records.SaveRecords.DeleteAll()}
	if setting != nil {
		ops = []keyspace.Write{runs.Setting.Put(new(setting.Public())), keys.BackupsAccess.Put(setting)}
	}
	if err := w.commit(ctx, "store the setting for backups", []keyspace.Condition{c.Unchanged(layout.Backups)}, ops...); err != nil {
		return err
	}
	return c.Refresh(ctx)
}
