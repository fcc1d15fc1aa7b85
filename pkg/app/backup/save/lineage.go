package save

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/store/records"
)

// This file keeps two clusters out of each other's way, when one has replaced the other.

// bequest returns the IDs of the snapshots that a successor of the cluster may need.
func (b *backup) bequest(ctx context.Context) (ids []string, err error) {
	replaced, err := schedule.ReadLineage(ctx, b.task.Store, records.Replaced)
	if err != nil {
		return nil, err
	}
	var system unix.Sysinfo_t
	if err := unix.Sysinfo(&system); err != nil {
		return nil, fmt.Errorf("cannot read the uptime: %w", err)
	}
	for _, service := range b.capture.project {
		owner := transfer.Owner{Cluster: b.repo.Owner.Cluster, Group: b.repo.Owner.Group, Service: service}
		for _, s := range backupset.Bequest(owner, b.earlier, replaced, time.Now(), time.Duration(system.Uptime)*time.Second) {
			ids = append(ids, s.ID)
		}
	}
	return ids, nil
}
