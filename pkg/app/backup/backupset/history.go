package backupset

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file groups the snapshots of a listing into backups, and puts those in order.

// A Backup is the snapshots of one run in one repository. Each node that took part has written a record of its own.
type Backup struct {
	Number       int // 0 if its snapshots have none
	Cluster, Run string
	// Time is that of its earliest snapshot. It is only a label.
	Time time.Time
	// Snapshots are those that count: a record names them, and all others that it names are there and complete.
	// Without a Number, all complete snapshots count.
	Snapshots []transfer.Snapshot
	// Unfinished are its other snapshots.
	Unfinished []transfer.Snapshot
	Records    []Record
}

// Name is for people.
func (b Backup) Name() string {
	if b.Number == 0 {
		return "the backup of " + b.Time.UTC().Format(time.RFC3339)
	}
	return fmt.Sprint("backup ", b.Number)
}

// Of returns the snapshot of a service that counts.
func (b Backup) Of(service string) (transfer.Snapshot, bool) { return lastOf(b.Snapshots, service) }

func (b Backup) has(service string) bool {
	_, exists := b.Of(service)
	return exists
}

// Origin combines those of its records.
func (b Backup) Origin() (o Origin) {
	for _, r := range b.Records {
		o = Origin{max(o.Parent, r.Parent), max(o.Settled, r.Settled)}
	}
	return o
}

// Lacks returns the services that its records miss, with the reasons.
func (b Backup) Lacks() map[string]string {
	lacks := map[string]string{}
	for _, r := range b.Records {
		for service, why := range r.Lacks {
			if !b.has(service) && lacks[service] != Failed {
				lacks[service] = why
			}
		}
	}
	return lacks
}

func (b Backup) all() []transfer.Snapshot { return slices.Concat(b.Unfinished, b.Snapshots) }

// lastOf returns a service's last complete snapshot among some.
func lastOf(some []transfer.Snapshot, service string) (transfer.Snapshot, bool) {
	for _, s := range slices.Backward(some) {
		if s.Service() == service && !s.IsIncomplete() {
			return s, true
		}
	}
	return transfer.Snapshot{}, false
}

// A History has the backups of one application in one repository, in the order in which they were made.
type History []Backup

// isOfService is false for a dump, which belongs to another snapshot.
func isOfService(s transfer.Snapshot) bool { return !strings.Contains(s.Service(), "=") }

// Read takes a repository's listing in any order.
func Read(listing []transfer.Snapshot, group string) History {
	listing = slices.DeleteFunc(slices.Clone(listing), func(s transfer.Snapshot) bool { return s.Group != group || !isOfService(s) })
	slices.SortStableFunc(listing, func(a, b transfer.Snapshot) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.ID, b.ID)) })
	var h History
	type key struct {
		number       int
		cluster, run string
	}
	places := map[key]int{}
	for _, s := range listing {
		k := key{s.Number(), s.Tag(transfer.ClusterTag), runOf(s)}
		if _, isKnown := places[k]; !isKnown {
			places[k] = len(h)
			h = append(h, Backup{Number: k.number, Cluster: k.cluster, Run: k.run, Time: s.Time})
		}
		h[places[k]].Unfinished = append(h[places[k]].Unfinished, s)
	}
	for i := range h {
		h[i].count()
	}
	return inOrder(h)
}

// count moves the snapshots that count from Unfinished to Snapshots.
func (b *Backup) count() {
	for _, s := range b.Unfinished {
		if b.Number == 0 {
			if last, exists := lastOf(b.Unfinished, s.Service()); exists && last.ID == s.ID {
				b.Snapshots = append(b.Snapshots, s)
			}
			continue
		}
		r, hasRecord := RecordIn(s)
		if !hasRecord {
			continue
		}
		if named, isWhole := r.snapshotsAmong(b.Unfinished); isWhole {
			b.Records, b.Snapshots = append(b.Records, r), append(b.Snapshots, named...)
		}
	}
	b.Unfinished = slices.DeleteFunc(b.Unfinished, func(s transfer.Snapshot) bool {
		return slices.ContainsFunc(b.Snapshots, func(counted transfer.Snapshot) bool { return counted.ID == s.ID })
	})
}

// snapshotsAmong reports whether some snapshots have all that the record names.
func (r Record) snapshotsAmong(some []transfer.Snapshot) (named []transfer.Snapshot, isWhole bool) {
	for _, s := range some {
		point, isNamed := r.Has[s.Service()]
		_, isTaken := lastOf(named, s.Service())
		if isNamed && !isTaken && point == s.Tag(transfer.PointTag) && !s.IsIncomplete() {
			named = append(named, s)
		}
	}
	return named, len(named) > 0 && len(named) == len(r.Has)
}

// Sort returns a listing with each application's snapshots in the order in which they were made. Dumps come first.
func Sort(listing []transfer.Snapshot) []transfer.Snapshot {
	sorted := slices.DeleteFunc(slices.Clone(listing), isOfService)
	slices.SortStableFunc(sorted, func(a, b transfer.Snapshot) int { return a.Time.Compare(b.Time) })
	groups := lists.Map(listing, func(s transfer.Snapshot) string { return s.Group })
	slices.Sort(groups)
	for _, group := range slices.Compact(groups) {
		for _, b := range Read(listing, group) {
			sorted = append(sorted, b.all()...)
		}
	}
	return sorted
}

// Compare orders two snapshots that may be of different repositories. It goes by their times only if they have no numbers.
func Compare(a, b transfer.Snapshot) int {
	if a.Number() > 0 && b.Number() > 0 && a.Number() != b.Number() {
		return a.Number() - b.Number()
	}
	return a.Time.Compare(b.Time)
}

// Highest returns the highest number that a backup has taken, even if it was not finished.
func (h History) Highest() (number int) {
	for _, b := range h {
		number = max(number, b.Number)
	}
	return number
}

// last returns the index of the last backup that matches, or -1.
func (h History) last(matches func(Backup) bool) int {
	for i, b := range slices.Backward(h) {
		if matches(b) {
			return i
		}
	}
	return -1
}

// with returns the backups that have a service.
func (h History) with(service string) History {
	return slices.DeleteFunc(slices.Clone(h), func(b Backup) bool { return !b.has(service) })
}
