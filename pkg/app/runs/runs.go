// Package runs has the record of a service's scheduled runs: the runs of a job, or its backups. A timer of
// systemd only wakes a node. The record in the store says whether a run is due, so each happens once in the
// cluster, and a run that a node was down for happens late. See docs/adr/0118-schedules.md.
// A node's helper process writes the records, and noded monitors them. The workstation and the coordinator read them.
package runs

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

const (
	// grace is how late a run may begin before that is a problem.
	grace = 2 * time.Minute
	// maxSkew is by how much another node's clock may be ahead.
	maxSkew    = time.Hour
	maxFailure = 400
	// RetryDelay is how often a timer fires between its times. Two of them outlast a stale lock of restic.
	RetryDelay = 20 * time.Minute
	maxRetries = 2
	// minBackupTime lets a backup finish that is slower than its schedule, as the first backup may be.
	minBackupTime = 6 * time.Hour
)

// A Record is public, so it has no hidden value.
type Record struct {
	Schedule string `json:"schedule"`
	// Began is when the last scheduled run did or, before the first, when the schedule was set.
	Began     time.Time    `json:"began,omitzero"`
	Running   bool         `json:"running,omitempty"`
	Missed    time.Time    `json:"missed,omitzero"` // the first time that was left out before the last run
	Failure   string       `json:"failure,omitempty"`
	Code      errcode.Code `json:"code,omitempty"`    // of Failure
	Stall     string       `json:"stall,omitempty"`   // the error at which the running backup keeps trying
	Retries   int          `json:"retries,omitempty"` // of the last scheduled backup
	Succeeded time.Time    `json:"succeeded,omitzero"`
	Saved
	Proved time.Time `json:"proved,omitzero"` // when a backup last passed its trial
	Proof  string    `json:"proof,omitempty"` // what that trial did
	Cost   Cost      `json:"cost,omitzero"`
	// GaveWay is when the backup that is due was last stopped for a command.
	GaveWay time.Time `json:"gaveWay,omitzero"`

	isHourly bool // see Paced
	isQueued bool // its next run waits for other groups

	// A stored record may lack the rest.

	Upkeep  Upkeep    `json:"upkeep,omitzero"`  // of the repository of the last backup
	Expired time.Time `json:"expired,omitzero"` // when retention was last applied to the service's snapshots there

	// Restored is set from a restore until the next backup.
	Restored *backupset.Origin `json:"restored,omitempty"`
}

// Saved describes the last good backup.
type Saved struct {
	LeftOut     []string     `json:"leftOut,omitempty"` // the data that it lacks
	Warning     string       `json:"warning,omitempty"`
	WarningCode errcode.Code `json:"warningCode,omitempty"`
	Node        string       `json:"node,omitempty"`
	Snapshot    time.Time    `json:"snapshot,omitzero"`
	Point       string       `json:"point,omitempty"` // see transfer.PointTag
	// Data has the DataID of each volume and directory that it covers. A stored record may have none.
	Data []uint32 `json:"data,omitempty"`
	// Repository is the DataID of no name. A stored record may have none.
	Repository uint32 `json:"repository,omitempty"`

	// A stored record may lack the rest.

	Method     string        `json:"method,omitempty"`  // that the node has chosen; it completes the sentence "it was saved ..."
	HasStopped bool          `json:"stopped,omitempty"` // that method stops the service
	Took       time.Duration `json:"took,omitempty"`    // with the group's other backups of that run on the node

	// Added is how many bytes it has added to the repository, with its dump. A stored record may have none.
	Added int64 `json:"added,omitempty"`

	Backup backupset.ID `json:"backup,omitzero"` // a stored record may have none
}

// SetData records the repository of the backup, and the names of the places that it has.
func (s *Saved) SetData(repository string, names []string) {
	s.Data, s.Repository = nil, DataID("", repository)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		s.Data = append(s.Data, DataID(name, repository))
	}
}

// AfterRestore returns the record without the warning about data that has shrunk, whose advice would now replace newer data.
func (r Record) AfterRestore() Record {
	if errors.Is(r.WarningCode.Received(r.Warning), errcode.Shrunk) {
		r.Warning, r.WarningCode = "", ""
	}
	return r
}

// DataID stands for an item of project.Service.Data in a repository. Either name may have the value of a variable.
func DataID(name, repository string) uint32 {
	withoutLogin := repository[strings.LastIndex(repository, "@")+1:]
	return crc32.ChecksumIEEE([]byte(name + " " + withoutLogin))
}

func (r Record) follows(schedule string, now time.Time) bool {
	return r.Schedule == schedule && r.Began.Before(now.Add(maxSkew))
}

// next returns the zero value for an invalid schedule.
func (r Record) next(after time.Time) time.Time {
	if r.isHourly {
		return after.Truncate(time.Hour).Add(time.Hour)
	}
	s, _ := cron.Parse(r.Schedule) // the reader has checked it
	return s.Next(after)
}

// Begin returns the record after a timer has fired, and whether to run. No other run may be going on.
func (r Record) Begin(schedule string, now time.Time) (_ Record, isDue bool) {
	r.Stall = ""
	if r.Running {
		r.Running, r.Failure = false, "it was interrupted"
	}
	if !r.follows(schedule, now) {
		r.Schedule, r.Began, r.Missed = schedule, now, time.Time{}
		return r, false
	}
	due := r.next(r.Began)
	if due.After(now) {
		return r, false
	}
	r.Began, r.Running, r.Missed = now, true, time.Time{}
	if !r.next(due).After(now) {
		r.Missed = due
	}
	return r, true
}

// BeginBackup is Begin for a run that may be repeated if it has failed, and that makes up for the runs before it.
func (r Record) BeginBackup(schedule string, now time.Time) (_ Record, isDue bool) {
	r, isDue = r.Begin(schedule, now)
	r.Missed = time.Time{}
	switch {
	case isDue:
		r.Retries = 0
	case r.Failure != "" && r.Retries < maxRetries && now.Sub(r.Began) >= RetryDelay:
		r.Began, r.Running, isDue = now, true, true
		r.Retries++
	}
	if isDue {
		r.GaveWay = time.Time{}
	}
	return r, isDue
}

// BackupDeadline returns when a backup that begins now has to make way for the next.
func BackupDeadline(schedule string, now time.Time) time.Time {
	return Record{Schedule: schedule}.next(now.Add(minBackupTime))
}

// PutBack returns the record after a run was called off before it did anything. It is then due again.
func (r Record) PutBack(before Record) Record {
	if r.Schedule == before.Schedule && r.Running { // otherwise another node has taken over
		r.Began, r.Missed, r.Retries, r.Running = before.Began, before.Missed, before.Retries, false
	}
	return r
}

// End returns the record after a run. failure is empty for a success.
func (r Record) End(failure string, now time.Time) Record {
	r.Failure = fmt.Sprintf("%.*s", maxFailure, failure)
	if failure == "" {
		r.Succeeded = now
	}
	return r
}

// Problem returns "" if there is none. since is when the node got the schedule. A text stays the same while its cause does.
func (r Record) Problem(schedule string, since, now time.Time) string {
	due := r.next(r.Began)
	switch isOverdue := r.isOverdue(due, now); {
	case r.Failure != "":
		return "the last run has failed: " + r.Failure
	case r.Running && r.Stall != "":
		return fmt.Sprintf("the run of %s cannot use the repository, and keeps trying: %.*s", Format(r.Began), maxFailure, r.Stall)
	case r.isQueued:
	case !r.follows(schedule, now) && now.Sub(since) > grace:
		return "its timer has not run"
	case !r.follows(schedule, now):
	case isOverdue && r.Running:
		return fmt.Sprintf("the run of %s is overdue, because that of %s has not ended", Format(due), Format(r.Began))
	case isOverdue:
		return fmt.Sprintf("the run of %s is overdue", Format(due))
	case !r.Missed.IsZero():
		return fmt.Sprintf("the run of %s was missed", Format(r.Missed))
	}
	return r.Warning
}

// Format returns a time for messages.
func Format(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }
