package save

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/repository"
	"github.com/corebox-os/corebox/pkg/app/restic"
	"github.com/corebox-os/corebox/pkg/app/retention"
	"github.com/corebox-os/corebox/pkg/app/runs"
)

// This file forgets the snapshots that have expired. See docs/adr/0154-trials.md.

// findExpired adds the service's snapshots to those that forget deletes.
func (b *backup) findExpired(ctx context.Context) error {
	if !b.shared.needsExpiry || len(b.repo.Settings.Keep) == 0 || len(b.earlier) == 0 {
		return nil
	}
	made := b.repo.Owner.Made(b.earlier)
	var expired []retention.Expiry
	for _, s := range retention.GrownSeries(made, b.snapshot, b.lastExpiry()) {
		more, err := repository.Decode[[]retention.Expiry](ctx, b.repo, repository.Run{Args: append([]string{"forget", "--dry-run"}, retention.ForgetOptions(b.repo.Owner, s, b.repo.Settings.Keep, b.repo.Settings.KeepWithin)...)})
		if err != nil {
			return fmt.Errorf("the snapshot is saved, but the old ones stay: %w", err)
		}
		expired = append(expired, more...)
	}
	ids, err := b.withoutBequest(ctx, retention.Expendable(expired, append(made, b.snapshot)))
	if err != nil {
		return fmt.Errorf("the snapshot is saved, but the old ones stay: %w", err)
	}
	b.shared.expired = slices.Concat(b.shared.expired, ids, retention.UnusedDumps(b.repo.Owner, b.earlier, ids))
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
