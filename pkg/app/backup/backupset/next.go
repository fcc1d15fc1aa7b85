package backupset

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// This file gives a new backup its number and its record.

// joinWithin is for how long the scheduled backups of other nodes join the one that has begun first.
const joinWithin = 30 * time.Minute

// An ID names a backup across the repositories of an application.
type ID struct {
	Number int    `json:"number"`
	Run    string `json:"run"` // see transfer.RunTag
}

// Tags returns the tags that each of the backup's snapshots has.
func (id ID) Tags() []string {
	return []string{fmt.Sprint(transfer.BackupTag, id.Number), transfer.RunTag + id.Run}
}

// An Attempt is a node's part of a new backup in one repository.
type Attempt struct {
	Cluster, Node string
	Run, By       string // see transfer.Backup
	Now           time.Time
	// Services are all that it tries to save there, and Project are all that the application has.
	Services, Project []string
	// Counter is the last backup that the application has made in any repository, as far as that is known.
	Counter ID
	// Previous has the runs of the services' last backups, as the store has them. A recovery of the quorum keeps those.
	Previous []string
	// Restored is set if a restore has replaced the data of any of the services since its last backup.
	Restored *Origin
}

// Next returns the ID of a new backup. The history must have been read AFTER the backups of other nodes have ended.
// Only the last backup can be joined, so that a service's later snapshot always has the higher number.
func (h History) Next(a Attempt) ID {
	highest := h.Highest()
	if a.Counter.Number > highest && a.Counter.Run == a.Run {
		return a.Counter
	}
	if last := len(h) - 1; highest > 0 && a.Counter.Number <= highest && h[last].Number == highest && a.mayJoin(h[last]) {
		return ID{highest, h[last].Run}
	}
	return ID{max(highest, a.Counter.Number) + 1, a.Run}
}

func (a Attempt) mayJoin(b Backup) bool {
	hasOurs := slices.ContainsFunc(b.all(), func(s transfer.Snapshot) bool { return slices.Contains(a.Services, s.Service()) })
	if hasOurs || b.Cluster != a.Cluster {
		return false
	}
	if b.Run == a.Run {
		return true
	}
	isScheduled := func(s transfer.Snapshot) bool { return s.Tag(transfer.ByTag) == transfer.BySchedule }
	isOfThisNode := slices.ContainsFunc(b.Records, func(r Record) bool { return r.Node == a.Node })
	isOfSameTurn := slices.ContainsFunc(b.Snapshots, isScheduled) && a.Now.Sub(b.Time).Abs() < joinWithin
	return a.By == transfer.BySchedule && isOfSameTurn && !isOfThisNode
}

// Record returns the record of an attempt. It adds to lacks the services that had no part in it.
func (h History) Record(a Attempt, has, lacks map[string]string) Record {
	r := Record{Node: a.Node, Has: has, Lacks: map[string]string{}, Origin: h.origin(a), Unnumbered: h.unnumbered(a.Now)}
	for _, service := range a.Project {
		if hadBackups := h.last(func(b Backup) bool { return b.has(service) }) >= 0; hadBackups {
			r.Lacks[service] = Apart
		}
	}
	maps.Copy(r.Lacks, lacks)
	for service := range has {
		delete(r.Lacks, service)
	}
	return r
}

func (h History) origin(a Attempt) (o Origin) {
	for _, b := range h {
		isPrevious := slices.Contains(a.Previous, b.Run)
		if b.Cluster != a.Cluster && !isPrevious {
			continue
		}
		o.Settled = max(o.Settled, b.Origin().Settled)
		if b.Cluster != a.Cluster { // the cluster has another ID since
			o.Settled = max(o.Settled, b.Number)
		}
		if slices.ContainsFunc(a.Services, b.has) {
			o.Parent = b.Number
		}
	}
	if a.Restored != nil {
		o = Origin{a.Restored.Parent, max(o.Settled, a.Restored.Settled)}
	}
	return o
}
