package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has the work that a repository needs only once a day: its check, retention, and the measurement of its size.
// See docs/adr/0154-trials.md.

const (
	upkeepInterval = 24 * time.Hour
	// freshCheck is for how long retention relies on a check, which another node may have just made.
	freshCheck = time.Hour
)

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

// isDue reports whether more than a day would pass without some work, if that were left to the next backup.
func isDue(last, now, next time.Time) bool {
	isFromTheFuture := last.Sub(now) > time.Hour // a clock was wrong
	return next.Sub(last) > upkeepInterval || isFromTheFuture
}

// isDue leaves to the schedule what can wait for it.
func (b *backup) isDue(last time.Time, request transfer.Backup) bool {
	now := time.Now()
	if request.By != transfer.BySchedule {
		return isDue(last, now, now)
	}
	if b.isHourly { // less than an hour, because the runs differ in how long they take to get here
		return isDue(last, now, now.Add(50*time.Minute))
	}
	schedule, err := cron.Parse(b.When())
	return err != nil || isDue(last, now, schedule.Next(now))
}

// readUpkeep must come AFTER the wait for other nodes.
func (b *backup) readUpkeep(ctx context.Context) (runs.Upkeep, error) {
	place := ""
	if b.IsInDirectory() { // each node may have its own
		place = b.task.node
	}
	return runs.ReadUpkeep(ctx, b.task.store, b.local.Group, runs.DataID(place, b.Repository))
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
		err := whileSpaceLasts(ctx, b.disks(), func(ctx context.Context) error { return b.do(ctx, "check", "--no-lock") })
		if errors.Is(err, errNoSpace) { // for its cache
			err = b.do(ctx, "check", "--no-lock", "--no-cache")
		}
		u.isChecked, u.checkFailure, u.Checked = ctx.Err() == nil, err, time.Now()
	}
	if u.checkFailure != nil {
		u.Checked = time.Time{}
		err := b.reject(ctx, u.checkFailure)
		return fmt.Errorf("the repository fails its check; if it is damaged, run 'restic repair index' on it and back up again, and only if that fails too, 'restic repair snapshots --forget': %w", err)
	}
	b.saved.Node, b.saved.Snapshot, b.saved.Point = b.task.node, b.snapshot.Time, b.point
	b.saved.Added += b.taken.added
	b.saved.SetData(b.Repository, state.Without(b.names, func(name string) bool { return slices.Contains(b.saved.LeftOut, name) }))
	return nil
}

// repositorySize is the output of `restic stats`.
type repositorySize struct {
	Bytes int64 `json:"total_size"`
}

// measure cannot fail a backup. It also removes the caches of repositories that are no longer used.
func (b *backup) measure(ctx context.Context) error {
	size, err := decode[repositorySize](ctx, b.repository, run{args: []string{"stats", "--mode=raw-data", "--cleanup-cache"}})
	if err != nil {
		b.notef("cannot measure the repository: %s", redactOf(b.local, []project.Service{b.service}, err.Error()))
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
