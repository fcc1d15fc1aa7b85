package save

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/retention"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file keeps two clusters out of each other's way, when one has replaced the other.

// withoutBequest takes the IDs of expired snapshots, and leaves out those that a successor of the cluster may need.
func (b *backup) withoutBequest(ctx context.Context, ids []string) ([]string, error) {
	replaced, err := schedule.ReadLineage[time.Time](ctx, b.task.Store, layout.Replaced)
	if err != nil {
		return nil, err
	}
	var system unix.Sysinfo_t
	if err := unix.Sysinfo(&system); err != nil {
		return nil, fmt.Errorf("cannot read the uptime: %w", err)
	}
	kept := retention.Bequest(b.repo.Owner, b.earlier, replaced, time.Now(), time.Duration(system.Uptime)*time.Second)
	return slices.DeleteFunc(ids, func(id string) bool {
		return slices.ContainsFunc(kept, func(s transfer.Snapshot) bool { return s.ID == id })
	}), nil
}
