package save

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/diskspace"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/policy"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/repository"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/base/cron"
)

// This file has the work that a repository needs only once a day: its check, retention, and the measurement of its size.
// See docs/adr/0154-trials.md.

// freshCheck is for how long retention relies on a check, which another node may have just made.
const freshCheck = time.Hour

// An upkeep is the state of that work in one run, for all the backups that share a repository.
type upkeep struct {
	runs.Upkeep
	needsCheck   bool
	needsExpiry  bool
	isChecked    bool
	checkFailure error
	expired      []string // the IDs of the snapshots to forget
	unforgotten  error
}

// isDue leaves to the schedule what can wait for it.
func (b *backup) isDue(last time.Time, request transfer.Backup) bool {
	now := time.Now()
	if request.By != transfer.BySchedule {
		return policy.IsUpkeepDue(last, now, now)
	}
	if b.isHourly { // less than an hour, because the runs differ in how long they take to get here
		return policy.IsUpkeepDue(last, now, now.Add(50*time.Minute))
	}
	schedule, err := cron.Parse(b.repo.Settings.When())
	return err != nil || policy.IsUpkeepDue(last, now, schedule.Next(now))
}

// readUpkeep must come AFTER the wait for other nodes.
func (b *backup) readUpkeep(ctx context.Context) (runs.Upkeep, error) {
	place := ""
	if b.repo.Settings.IsInDirectory() { // each node may have its own
		place = b.task.NodeName
	}
	return runs.ReadUpkeep(ctx, b.task.Store, b.op.Local.Group, runs.DataID(place, b.repo.Settings.Repository))
}

// lastExpiry returns when retention was last applied to the service's snapshots in this repository.
func (b *backup) lastExpiry() time.Time {
	if b.last.Upkeep.ID != b.shared.ID {
		return time.Time{}
	}
	return b.last.Expired
}

// planUpkeep adds what the service needs. A deploy relies on its snapshot at once, and waits for nothing else.
func (b *backup) planUpkeep(request transfer.Backup) {
	isForUpgrade := request.By == transfer.ByDeploy
	needsExpiry := !isForUpgrade && b.isDue(b.lastExpiry(), request)
	mayBeDamaged := b.last.Failure != "" // restic does not always tell damage from other failures
	isStale := needsExpiry && time.Since(b.shared.Checked) > freshCheck
	if isForUpgrade || mayBeDamaged || isStale || b.isDue(b.shared.Checked, request) {
		b.shared.needsCheck = true
	}
	b.shared.needsExpiry = b.shared.needsExpiry || needsExpiry
}

// keepUp checks the repositories, proves the new snapshots, and only then forgets the snapshots that have expired.
func keepUp(ctx context.Context, all []*backup, request transfer.Backup) {
	for _, b := range all {
		if b.failure == nil {
			b.planUpkeep(request)
		}
	}
	for _, b := range all {
		b.step(ctx, b.check)
		b.step(ctx, func(ctx context.Context) error { return b.prove(ctx, request.AcceptsSize) })
		b.step(ctx, b.findExpired)
	}
	for _, b := range all {
		b.step(ctx, func(ctx context.Context) error { return b.forget(ctx, b.isDue(b.shared.Pruned, request)) })
	}
	for _, b := range all {
		if b.failure == nil && b.shared.needsExpiry {
			b.shared.needsExpiry = false
			b.step(ctx, b.measure)
		}
	}
}

// check is needed because restic uploads nothing that the repository's index has, even if its file is gone.
// After a failure each backup checks again, until the repository is repaired.
func (b *backup) check(ctx context.Context) error {
	u := &b.shared.upkeep
	if u.needsCheck && !u.isChecked {
		err := diskspace.WhileItLasts(ctx, b.repo.Disks(), func(ctx context.Context) error { return b.repo.Do(ctx, "check", "--no-lock") })
		if errors.Is(err, diskspace.ErrNoSpace) { // for its cache
			err = b.repo.Do(ctx, "check", "--no-lock", "--no-cache")
		}
		u.isChecked, u.checkFailure, u.Checked = ctx.Err() == nil, err, time.Now()
	}
	if u.checkFailure != nil {
		u.Checked = time.Time{}
		err := b.reject(ctx, u.checkFailure)
		return fmt.Errorf("the repository fails its check; if it is damaged, run 'restic repair index' on it and back up again, and only if that fails too, 'restic repair snapshots --forget': %w", err)
	}
	b.saved.Node, b.saved.Snapshot, b.saved.Point = b.task.NodeName, b.snapshot.Time, b.capture.point
	b.saved.Added += b.taken.added
	b.saved.SetData(b.repo.Settings.Repository, state.Without(b.capture.names, func(name string) bool { return slices.Contains(b.saved.LeftOut, name) }))
	return nil
}

// repositorySize is the output of `restic stats`.
type repositorySize struct {
	Bytes int64 `json:"total_size"`
}

// measure cannot fail a backup. It also removes the caches of repositories that are no longer used.
func (b *backup) measure(ctx context.Context) error {
	size, err := repository.Decode[repositorySize](ctx, b.repo, repository.Run{Args: []string{"stats", "--mode=raw-data", "--cleanup-cache"}})
	if err != nil {
		b.op.Notef("cannot measure the repository: %s", b.repo.Redact(err.Error()))
		return nil
	}
	b.shared.Measure(size.Bytes, time.Now())
	return nil
}

// noteUpkeep adds the repository's state to the record of the service's runs.
func (b *backup) noteUpkeep(r *runs.Record) {
	if b.shared == nil || !b.shared.isOpen {
		return
	}
	r.Expired = cmp.Or(b.expiredAt, b.lastExpiry())
	r.Upkeep = b.shared.Upkeep
	r.Upkeep.Serial++
}
