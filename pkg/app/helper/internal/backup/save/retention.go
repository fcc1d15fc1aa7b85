package save

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backups"
	"github.com/corebox-os/corebox/pkg/app/restic"
	"github.com/corebox-os/corebox/pkg/app/runs"
)

// This file forgets the snapshots that have expired. See docs/adr/0154-trials.md.

// findExpired finds the backups that forget deletes, once for all the services that share the repository.
// It must come AFTER their trials.
func (b *backup) findExpired(ctx context.Context) error {
	if !b.shared.needsExpiry || b.shared.hasLooked || len(b.earlier) == 0 {
		return nil
	}
	r := backups.Retention{Cluster: b.repo.Owner.Cluster, Group: b.repo.Owner.Group, Project: b.capture.project}
	listing := slices.Clone(b.earlier)
	for _, mate := range b.mates() {
		if mate.snapshot.ID != "" {
			listing = append(listing, mate.snapshot)
		}
		if mate.failure == nil {
			r.Idle = append(r.Idle, mate.repo.Owner.Service)
		}
	}
	var err error
	r.Spared, err = b.bequest(ctx)
	if err != nil {
		return fmt.Errorf("the snapshot is saved, but the old ones stay: %w", err)
	}
	b.shared.expired, b.shared.hasLooked = backups.Expired(listing, r), true
	return nil
}

// forget deletes the expired snapshots of ALL the services that share the repository. If it may not prune,
// because another node has done that today, their space is freed by the next prune.
func (b *backup) forget(ctx context.Context, mayPrune bool) error {
	u := &b.shared.upkeep
	if len(u.expired) > 0 {
		u.unforgotten = b.repo.Forget(ctx, u.expired...)
		u.expired, u.KeepsExpired = nil, false
		if mayPrune && u.unforgotten == nil {
			u.unforgotten = b.prune(ctx)
		}
		if errors.Is(u.unforgotten, restic.ErrAppendOnly) {
			b.op.Notef("%s", runs.AppendOnly)
			u.KeepsExpired, u.unforgotten = true, nil
		}
	}
	if errors.Is(u.unforgotten, restic.ErrLocked) { // the next backup tries again
		b.saved.Warning = cmp.Or(b.saved.Warning, "the old snapshots stay for now, because "+restic.ErrLocked.Error())
		return nil
	}
	if u.unforgotten != nil {
		return fmt.Errorf("the snapshot is saved, but the old ones stay: %w", u.unforgotten)
	}
	if u.needsExpiry {
		b.expiredAt = time.Now()
	}
	return nil
}

func (b *backup) prune(ctx context.Context) error {
	if err := b.repo.Prune(ctx, b.repo.Disks()); err != nil {
		return err
	}
	b.shared.Pruned = time.Now()
	return nil
}
