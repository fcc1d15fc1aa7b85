// Package policy has the decisions of backups and restores as pure functions: what is due, what counts as shrunk, and which
// copy of a database is tried first. Packages save and restore act on them.
package policy

import (
	"cmp"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// MaxDumpAge lets the last backup of a day be an hour late.
const MaxDumpAge = 25 * time.Hour

// IsDumpDue takes a service's earlier snapshots, and the times of this scheduled backup and the next. The last backup
// of a day in UTC gets the dump, because that is the snapshot which restic keeps for the day, the week and the month.
func IsDumpDue(earlier []transfer.Snapshot, now, next time.Time) bool {
	const day = 24 * time.Hour
	if !now.Truncate(day).Equal(next.Truncate(day)) {
		return true
	}
	if DistrustsFiles(earlier) {
		return true
	}
	return !slices.ContainsFunc(earlier, func(s transfer.Snapshot) bool { return s.HasDump() && now.Sub(s.Time).Abs() < MaxDumpAge })
}

// DistrustsFiles reports whether a service's latest snapshot has a problem that a backup without a dump would hide.
func DistrustsFiles(earlier []transfer.Snapshot) bool {
	if len(earlier) == 0 {
		return false
	}
	latest := earlier[len(earlier)-1]
	return latest.Tag(transfer.StateTag) != "" || latest.Trial() == transfer.Failed || slices.Contains(latest.Tags, transfer.UsedDump)
}

const defaultTrialInterval = 7 * 24 * time.Hour

// IsTrialDue takes a service's earlier snapshots.
func IsTrialDue(earlier []transfer.Snapshot, latest transfer.Snapshot, interval time.Duration) bool {
	if interval == project.NoTrials {
		return false
	}
	interval = cmp.Or(interval, defaultTrialInterval)
	interval -= min(interval/10, time.Hour) // a run that is a little early must not leave it to the next
	for _, s := range slices.Backward(earlier) {
		if s.Tag(transfer.TrialTag) != "" {
			isOld := latest.Time.Sub(s.Time).Abs() >= interval
			hasWorked := s.HasPassed() && !slices.Contains(s.Tags, transfer.UsedDump)
			return isOld || !hasWorked || s.Tag(transfer.RecipeTag) != latest.Tag(transfer.RecipeTag)
		}
	}
	return true
}

// upkeepInterval is how often a repository is checked, and retention is applied.
const upkeepInterval = 24 * time.Hour

// IsUpkeepDue reports whether more than a day would pass without some work, if that were left to the next backup.
func IsUpkeepDue(last, now, next time.Time) bool {
	isFromTheFuture := last.Sub(now) > time.Hour // a clock was wrong
	return next.Sub(last) > upkeepInterval || isFromTheFuture
}

// MayRepeatDump reports whether a dump gets another attempt after some that a change of the schema has made fail.
// A quick dump gets more, because an application may create and drop tables all the time.
func MayRepeatDump(attempts int, took time.Duration) bool {
	return attempts < 3 || attempts < 20 && took < 2*time.Minute
}
