package save

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
)

// This file forgets the snapshots that have expired. See docs/adr/0154-trials.md.

func (b *backup) retention(ctx context.Context) (r backupset.Retention, err error) {
	r = backupset.Retention{Cluster: b.repo.Owner.Cluster, Group: b.repo.Owner.Group, Project: b.capture.project}
	r.Spared, err = b.bequest(ctx)
	return r, err
}

// findExpired finds the backups that forget deletes, once for all the services that share the repository.
// It must come AFTER their trials.
func (b *backup) findExpired(ctx context.Context) error {
	if !b.shared.needsExpiry || b.shared.hasLooked || len(b.earlier) == 0 {
		return nil
	}
	r, err := b.retention(ctx)
	if err != nil {
		return fmt.Errorf("the snapshot is saved, but the old ones stay: %w", err)
	}
	listing := slices.Clone(b.earlier)
	for _, mate := range b.mates() {
		if mate.snapshot.ID != "" {
			listing = append(listing, mate.snapshot)
		}
		if mate.failure == nil {
			r.Idle = append(r.Idle, mate.repo.Owner.Service)
		}
	}
	b.shared.expired, b.shared.hasLooked = backupset.Expired(listing, r), true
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

// expireAfterFailures applies retention once to each repository to which a backup has failed, because that may be full.
// A deploy waits for nothing but its snapshot, and a repair is for a repository that cannot be trusted.
func expireAfterFailures(ctx context.Context, all []*backup, request transfer.Backup) {
	if request.By == transfer.ByDeploy || request.Repairs {
		return
	}
	isDone := map[*sharedRepository]bool{}
	for _, b := range all {
		if b.failure == nil || !b.mayExpire() || isDone[b.shared] || ctx.Err() != nil {
			continue
		}
		isDone[b.shared] = true
		err := b.expireWithoutBackup(ctx, request)
		if errors.Is(err, restic.ErrAppendOnly) {
			b.shared.KeepsExpired = true
		} else if err != nil {
			b.op.Notef("cannot delete the expired snapshots: %s", b.repo.Redact(err.Error()))
		}
	}
}

// mayExpire is false for a backup that has failed before it knew its application, or at the repository itself.
func (b *backup) mayExpire() bool {
	if b.shared == nil || len(b.capture.project) == 0 || errors.Is(b.failure, errRedeployed) {
		return false
	}
	mayBeReachable := b.shared.isOpen || b.shared.listing != nil
	return mayBeReachable && b.shared.checkFailure == nil
}

// expireWithoutBackup goes by the present settings, which no snapshot may have yet. It forgets nothing without a check.
func (b *backup) expireWithoutBackup(ctx context.Context, request transfer.Backup) (err error) {
	b.earlier, err = b.repo.Snapshots(ctx)
	if err != nil {
		return err
	}
	r, err := b.retention(ctx)
	if err != nil {
		return err
	}
	r.Keep = map[string][]string{}
	for _, mate := range b.mates() {
		service, settings := mate.repo.Owner.Service, mate.repo.Settings
		r.Idle, r.Keep[service] = append(r.Idle, service), backupset.KeepTags(settings.Keep, settings.KeepWithin)
	}
	expired := backupset.Expired(b.earlier, r)
	if len(expired) == 0 && (len(b.earlier) == 0 || !b.isDue(b.shared.Pruned, request)) { // an earlier run may only have forgotten some
		return nil
	}
	if !b.shared.isChecked {
		if err := b.repo.Check(ctx); err != nil {
			return err
		}
	}
	if err := b.repo.Forget(ctx, expired...); err != nil {
		return err
	}
	if err := b.repo.PruneUnused(ctx); err != nil { // which makes the space for the rest
		return err
	}
	if len(expired) > 0 {
		b.op.Notef("deleted %s, which may have made space for the next backup", english.Plural(len(expired), "expired snapshot", ""))
	}
	if err := b.prune(ctx); err != nil {
		return errors.Join(err, b.repo.PruneUnused(ctx)) // what it has written so far
	}
	return nil
}
