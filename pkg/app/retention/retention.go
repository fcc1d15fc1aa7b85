// Package retention decides which snapshots stay. It is pure, so a node and the workstation share it.
package retention

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/transfer"
)

// ForgetOptions returns the options of `restic forget` for the series of a snapshot. Each series counts by itself, so that
// neither a backup after an accident, nor a backup in another cluster, displaces a good snapshot.
func ForgetOptions(o transfer.Owner, s transfer.Snapshot, keep map[string]int, within time.Duration) []string {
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

// An Expiry is what `restic forget` would do.
type Expiry struct{ Remove []transfer.Snapshot }

// Expendable returns the IDs of the expired snapshots, and of the snapshots that failed a week before the newest. It spares
// the last snapshot that has passed a trial, the last such snapshot that was whole, and the last that was really restored.
func Expendable(expired []Expiry, all []transfer.Snapshot) (ids []string) {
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

// UnusedDumps returns the IDs of a service's dumps that belong to no snapshot, or to a snapshot that is about to be forgotten.
func UnusedDumps(o transfer.Owner, all []transfer.Snapshot, forgotten []string) (ids []string) {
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

// GrownSeries returns the latest snapshot of each series to which retention applies: the new snapshot's series, and the
// others that have grown since retention was last applied. While the data is in doubt, those others all stay.
func GrownSeries(made []transfer.Snapshot, latest transfer.Snapshot, since time.Time) []transfer.Snapshot {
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
