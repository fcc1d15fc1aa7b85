package backupset

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file decides which backups expire. A backup stays whole for as long as any of its services keeps it.

const (
	// keepTag + PERIOD:COUNT is on each snapshot, so that every node knows what the services of other nodes keep.
	keepTag = "keep="
	// window is the period whose count is the age in hours up to which all backups stay.
	window = "hours"
	// unfinished is the series of the complete snapshots that no record names.
	unfinished = "unfinished"
)

// KeepTags returns the tags for the Keep and the KeepWithin of a project.Backup.
func KeepTags(keep map[string]int, within time.Duration) (tags []string) {
	for _, period := range slices.Sorted(maps.Keys(keep)) {
		tags = append(tags, fmt.Sprintf("%s%s:%d", keepTag, period, keep[period]))
	}
	if len(keep) > 0 && within > 0 {
		tags = append(tags, fmt.Sprintf("%s%s:%.0f", keepTag, window, within.Hours()))
	}
	return tags
}

// keepOf returns nil, which keeps everything, unless it understands all that a snapshot says.
func keepOf(s transfer.Snapshot) map[string]int {
	var keep map[string]int
	for _, tag := range s.Tags {
		rule, isRule := strings.CutPrefix(tag, keepTag)
		if !isRule {
			continue
		}
		period, text, _ := strings.Cut(rule, ":")
		count, err := strconv.Atoi(text)
		if isKnown := period == window || period == "last" || bucket(period, time.Time{}) != ""; err != nil || count < 1 || !isKnown {
			return nil
		}
		if keep == nil {
			keep = map[string]int{}
		}
		keep[period] = count
	}
	return keep
}

// bucket names the hour, day, week, month or year of a time, in UTC.
func bucket(period string, t time.Time) string {
	if period == "weekly" {
		return fmt.Sprint(t.UTC().ISOWeek())
	}
	return t.UTC().Format(map[string]string{"hourly": "2006-01-02 15", "daily": "2006-01-02", "monthly": "2006-01", "yearly": "2006"}[period])
}

// A Retention says whose backups may expire. Each service keeps what its last snapshot says.
type Retention struct {
	// Cluster and Group have made them. The backups of other clusters all stay.
	Cluster, Group string
	// Project names the services that the application has. Any other holds only its last backup, and those that have nothing else.
	Project []string
	// Idle names the services that no backup is under way for, so that a dump without a snapshot is of no use.
	// If it has any, only backups with one of those expire, because the others may not have learned of a new setting yet.
	Idle []string
	// Spared has the IDs of snapshots whose backups stay in any case.
	Spared []string
	// Keep has the KeepTags of the services whose last snapshot may be older than their settings.
	Keep map[string][]string
}

// Expired returns the IDs of the snapshots to forget. It takes a repository's listing in any order.
func Expired(listing []transfer.Snapshot, r Retention) (ids []string) {
	h := slices.DeleteFunc(Read(listing, r.Group), func(b Backup) bool { return b.Cluster != r.Cluster })
	clock := newCalendar(h)
	stays := make([]bool, len(h))
	for _, service := range h.services() {
		for _, at := range h.keptBy(service, r, clock) {
			stays[at] = true
		}
	}
	mayExpire := func(s transfer.Snapshot) bool {
		return slices.Contains(r.Project, s.Service()) && (len(r.Idle) == 0 || slices.Contains(r.Idle, s.Service()))
	}
	isSpared := func(s transfer.Snapshot) bool { return slices.Contains(r.Spared, s.ID) }
	for at, b := range h {
		if stays[at] || !slices.ContainsFunc(b.all(), mayExpire) || slices.ContainsFunc(b.all(), isSpared) {
			continue
		}
		ids = append(ids, lists.Map(b.all(), func(s transfer.Snapshot) string { return s.ID })...)
	}
	return append(ids, r.unusedDumps(listing, ids)...)
}

func (h History) services() []string {
	names := lists.Map(lists.FlatMap(h, Backup.all), transfer.Snapshot.Service)
	slices.Sort(names)
	return slices.Compact(names)
}

// An entry is a service's snapshot in the backup with an index.
type entry struct {
	transfer.Snapshot
	at     int
	counts bool
}

// series counts by itself, so that no backup after an accident displaces a good one. It is "" for a snapshot that is of no use.
func (e entry) series() string {
	switch {
	case e.IsIncomplete(), e.Trial() == transfer.Failed:
		return ""
	case !e.counts:
		return unfinished
	}
	return cmp.Or(e.Tag(transfer.StateTag), e.Tag(transfer.ByTag), "unknown")
}

func (h History) entriesOf(service string) (all []entry) {
	for at, b := range h {
		s, counts := b.Of(service)
		if !counts {
			s, _ = lastOf(b.Unfinished, service) // or only an incomplete one
		}
		if incomplete := slices.IndexFunc(b.Unfinished, func(s transfer.Snapshot) bool { return s.Service() == service }); s.ID == "" && incomplete >= 0 {
			s = b.Unfinished[incomplete]
		}
		if s.ID != "" {
			all = append(all, entry{s, at, counts})
		}
	}
	return all
}

// keptBy returns the indexes of the backups that a service keeps.
func (h History) keptBy(service string, r Retention, clock calendar) (kept []int) {
	all := h.entriesOf(service)
	latest := all[len(all)-1]
	kept = append(milestones(all), latest.at)
	if !slices.Contains(r.Project, service) {
		return kept
	}
	if tags, isSet := r.Keep[service]; isSet {
		latest.Tags = tags
	}
	whileGood := clock.without(h.failuresOf(service, all))
	keep, series := keepOf(latest.Snapshot), map[string][]int{}
	doubtful := "" // while the data has shrunk or lacks something, only such backups expire
	for _, e := range all {
		series[e.series()] = append(series[e.series()], e.at)
		if e.counts {
			doubtful = e.Tag(transfer.StateTag)
		}
	}
	for name, indexes := range series {
		within := week
		if name == transfer.BySchedule {
			within = time.Duration(keep[window]) * time.Hour
		}
		switch {
		case keep == nil, name != "" && doubtful != "" && name != doubtful:
			kept = append(kept, indexes...)
		case name == "":
			kept = append(kept, clock.younger(indexes, within)...)
		case name == unfinished, name == doubtful:
			kept = slices.Concat(kept, clock.younger(indexes, within), clock.thin(indexes, keep))
		default:
			kept = slices.Concat(kept, whileGood.younger(indexes, within), clock.thin(indexes, keep))
		}
	}
	return kept
}

// failuresOf returns the indexes of the backups that should have saved a service, and are of no use for it.
func (h History) failuresOf(service string, all []entry) map[int]bool {
	failed := map[int]bool{}
	for at, b := range h {
		failed[at] = b.Lacks()[service] == Failed || len(b.Snapshots) == 0
	}
	for _, e := range all {
		failed[e.at] = e.series() == "" || e.series() == unfinished
	}
	return failed
}

// milestones returns the last backup that counts, the last that has passed a trial, the last such that was whole, and the
// last that was really restored.
func milestones(all []entry) (kept []int) {
	for _, matches := range []func(entry) bool{
		func(entry) bool { return true },
		func(e entry) bool { return e.HasPassed() },
		func(e entry) bool { return e.HasPassed() && e.Tag(transfer.StateTag) == "" },
		func(e entry) bool { return e.Trial() == transfer.Restored },
	} {
		for _, e := range slices.Backward(all) {
			if e.counts && matches(e) {
				kept = append(kept, e.at)
				break
			}
		}
	}
	return kept
}

// unusedDumps returns the IDs of the dumps whose snapshots are about to be forgotten, or were never made.
func (r Retention) unusedDumps(listing []transfer.Snapshot, forgotten []string) (ids []string) {
	isGone := map[string]bool{}
	for _, id := range forgotten {
		isGone[id] = true
	}
	hadUser, hasUser := map[string]bool{}, map[string]bool{}
	for _, s := range listing {
		if dump := s.Tag(transfer.DumpTag); isOfService(s) {
			hadUser[dump], hasUser[dump] = true, hasUser[dump] || !isGone[s.ID]
		}
	}
	for _, s := range listing {
		dump, service := s.Tag(transfer.DumpTag), s.Tag(transfer.DumpOfTag)
		isOwn := service != "" && s.Group == r.Group && s.Tag(transfer.ClusterTag) == r.Cluster
		if isOwn && !hasUser[dump] && (hadUser[dump] || slices.Contains(r.Idle, service)) {
			ids = append(ids, s.ID)
		}
	}
	return ids
}
