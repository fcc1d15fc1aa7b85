package data

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/transfer"
)

// This file decides which snapshots stay. See docs/adr/0154-trials.md.

// retention returns the options of `restic forget` for the series of a snapshot. Each series counts by itself, so that
// neither a backup after an accident, nor a backup in another cluster, displaces a good snapshot.
func retention(o transfer.Owner, s transfer.Snapshot, keep map[string]int, within time.Duration) []string {
	series := transfer.ByTag + s.Tag(transfer.ByTag)
	if state := s.Tag(transfer.StateTag); state != "" {
		series = transfer.StateTag + state
	}
	options := []string{"--group-by=host", "--host=" + o.Group, "--tag=" + o.Service + "," + transfer.ClusterTag + o.Cluster + "," + series}
	for _, period := range slices.Sorted(maps.Keys(keep)) {
		options = append(options, fmt.Sprintf("--keep-%s=%d", period, keep[period]))
	}
	if s.Tag(transfer.ByTag) != transfer.BySchedule {
		return append(options, "--keep-within=7d")
	}
	if within > 0 {
		options = append(options, fmt.Sprintf("--keep-within=%.0fh", within.Hours()))
	}
	return options
}

// An expiry is what `restic forget` would do.
type expiry struct{ Remove []transfer.Snapshot }

// expendable returns the IDs of the expired snapshots, and of the snapshots that failed a week before the newest. It spares
// the last snapshot that has passed a trial, the last such snapshot that was whole, and the last that was really restored.
func expendable(expired []expiry, all []transfer.Snapshot) (ids []string) {
	var passed, whole, restored string
	for _, s := range all {
		if s.HasPassed() {
			passed = s.ID
		}
		if s.HasPassed() && s.Tag(transfer.StateTag) == "" {
			whole = s.ID
		}
		if s.Trial() == transfer.Restored {
			restored = s.ID
		}
		hasFailed := s.Trial() == transfer.Failed || s.Tag(transfer.StateTag) == transfer.Incomplete
		if hasFailed && all[len(all)-1].Time.Sub(s.Time) > 7*24*time.Hour {
			ids = append(ids, s.ID)
		}
	}
	for _, e := range expired {
		for _, s := range e.Remove {
			if !slices.Contains([]string{passed, whole, restored}, s.ID) {
				ids = append(ids, s.ID)
			}
		}
	}
	return ids
}

// unusedDumps returns the IDs of a service's dumps that belong to no snapshot, or to a snapshot that is about to be forgotten.
func unusedDumps(o transfer.Owner, all []transfer.Snapshot, forgotten []string) (ids []string) {
	used := map[string]bool{}
	for _, s := range all {
		if s.Tag(transfer.DumpOfTag) == "" && !slices.Contains(forgotten, s.ID) {
			used[s.Tag(transfer.DumpTag)] = true
		}
	}
	for _, s := range all {
		isOwn := s.Tag(transfer.DumpOfTag) == o.Service && s.Group == o.Group && s.Tag(transfer.ClusterTag) == o.Cluster
		if isOwn && !used[s.Tag(transfer.DumpTag)] {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// grownSeries returns the latest snapshot of each series to which retention applies: the new snapshot's series, and the
// others that have grown since retention was last applied. While the data is in doubt, those others all stay.
func grownSeries(made []transfer.Snapshot, latest transfer.Snapshot, since time.Time) []transfer.Snapshot {
	found := []transfer.Snapshot{latest}
	if latest.Tag(transfer.StateTag) != "" {
		return found
	}
	for _, s := range slices.Backward(made) {
		by := s.Tag(transfer.ByTag)
		isFound := slices.ContainsFunc(found, func(other transfer.Snapshot) bool { return other.Tag(transfer.ByTag) == by })
		if by != "" && !isFound && s.Time.After(since) {
			found = append(found, s)
		}
	}
	return found
}

// findExpired adds the service's snapshots to those that forget deletes.
func (b *backup) findExpired(ctx context.Context) error {
	if !b.shared.needsExpiry || len(b.Keep) == 0 || len(b.earlier) == 0 {
		return nil
	}
	made := b.owner.Made(b.earlier)
	var expired []expiry
	for _, s := range grownSeries(made, b.snapshot, b.lastExpiry()) {
		more, err := decode[[]expiry](ctx, b.repository, run{args: append([]string{"forget", "--dry-run"}, retention(b.owner, s, b.Keep, b.KeepWithin)...)})
		if err != nil {
			return fmt.Errorf("the snapshot is saved, but the old ones stay: %w", err)
		}
		expired = append(expired, more...)
	}
	ids, err := b.withoutBequest(ctx, expendable(expired, append(made, b.snapshot)))
	if err != nil {
		return fmt.Errorf("the snapshot is saved, but the old ones stay: %w", err)
	}
	b.shared.expired = slices.Concat(b.shared.expired, ids, unusedDumps(b.owner, b.earlier, ids))
	return nil
}

// forget deletes the expired snapshots of ALL the services that share the repository. If it may not prune,
// because another node has done that today, their space is freed by the next prune.
func (b *backup) forget(ctx context.Context, mayPrune bool) error {
	u := &b.shared.upkeep
	if len(u.expired) > 0 {
		args := []string{"forget"}
		if mayPrune {
			args = append(args, "--prune")
		}
		u.unforgotten = whileSpaceLasts(ctx, b.disks(), func(ctx context.Context) error { return b.do(ctx, append(args, u.expired...)...) })
		u.expired = nil
		if mayPrune && u.unforgotten == nil {
			u.Pruned = time.Now()
		}
	}
	if u.unforgotten != nil {
		return fmt.Errorf("the snapshot is saved, but the old ones stay: %w", u.unforgotten)
	}
	if u.needsExpiry {
		b.expiredAt = time.Now()
	}
	return nil
}
