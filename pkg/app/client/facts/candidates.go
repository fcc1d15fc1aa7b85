package facts

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file reads in a group's history where the data of a snapshot comes from.

// pastFor describes the latest snapshot of a service.
func (r *restoration) pastFor(ctx context.Context, from backupset.Source) backupset.Past {
	owner, latest := from.Owner, from.Latest()
	history := &restoration{Reader: r.Reader, group: owner.Group}
	past := history.pastOf(ctx, owner.Service, latest)
	past.Restored = history.restoredSince(ctx, owner, latest)
	if past.Restored != "" && !latest.HasID(past.Restored) && !r.inherits(owner.Service) { // a script may rely on getting the latest
		r.warnf("%s: a restore has replaced the data in the latest snapshot of %s with that of %.8s", owner.Group, owner.Service, past.Restored)
		past.Restored = ""
	}
	return past
}

func (r *restoration) pastOf(ctx context.Context, service string, latest transfer.Snapshot) (past backupset.Past) {
	past.Began, past.FromNothing = r.beginningOf(ctx, service, latest.Time)
	bad, harm := r.failedMigration(ctx, latest), "was taken after revision %d had failed, whose migration may have changed the data"
	if bad.Number == 0 {
		bad, harm = r.revokedUpgrade(ctx, latest), "was taken under code that was rolled back, and that may have changed the data since revision %d"
	}
	past.Harmed, past.Harm = bad.Time, fmt.Sprintf(harm, bad.Number)
	return past
}

// restoredSince returns the snapshot that a service has got in its last restore, if that came after a snapshot and was no undoing.
func (r *restoration) restoredSince(ctx context.Context, owner transfer.Owner, s transfer.Snapshot) string {
	history := r.Catalog.Groups[r.group]
	_, isOfHistory := history.Find(s.Revision())
	for _, later := range slices.Backward(history.Revisions) {
		isAfter := later.Time.After(s.Time) // a snapshot may lack its revision, and an erased group has counted anew
		if isOfHistory {
			isAfter = later.Number > s.Revision()
		}
		cause := r.Catalog.CauseOf(ctx, r.group, later)
		isRestore := cause.Verb == string(plan.Restore) && slices.Contains(cause.Services, owner.Service)
		if isRestore && (isAfter || s.Tag(transfer.ClusterTag) != owner.Cluster) && r.Catalog.WasDone(r.group, later) {
			return cause.Sources[owner.Service]
		}
	}
	return ""
}

// beginningOf says when a service has last got the data that it had at some time, or has started without any.
// It returns zero values if the history no longer goes back that far.
func (r *restoration) beginningOf(ctx context.Context, service string, at time.Time) (_ time.Time, fromNothing bool) {
	for _, old := range slices.Backward(r.Catalog.Groups[r.group].Revisions) {
		if old.Time.After(at) {
			continue
		}
		cause, wasDone := r.Catalog.CauseOf(ctx, r.group, old), r.Catalog.WasDone(r.group, old)
		isRestore := cause.Verb == string(plan.Restore) && slices.Contains(cause.Services, service)
		if isRestore && (wasDone || cause.Displaced == 0) { // a revert leaves the data if there is no other
			return old.Time, false
		}
		consent := r.consentOf(ctx, old, service)
		isEmptied := wasDone && consent.EmptyVolumes && cause.Verb != string(plan.Move) // a stored move may have that consent, and has emptied nothing
		if isEmptied || old.Number == 1 && consent.Adopt == "" {
			return old.Time, true
		}
	}
	return time.Time{}, false
}

// consentOf returns what the operator has permitted a service in one revision.
func (r *restoration) consentOf(ctx context.Context, revision rollout.Revision, service string) project.Consent {
	m, _ := r.Catalog.Manifest(ctx, r.group, revision) // a deletion has none
	return lists.First(m.Services, func(e project.Entry) bool { return e.Name == service && e.Consent.Revision == revision.Number }).Consent
}

// revokedUpgrade returns the revision that has brought some code of a snapshot's time, if the application has since
// gone back to the code that it had before. A rollback takes such a snapshot itself.
func (r *restoration) revokedUpgrade(ctx context.Context, latest transfer.Snapshot) (upgrade rollout.Revision) {
	history := r.Catalog.Groups[r.group]
	number := latest.Revision()
	written, exists := history.Find(number)
	if !exists || written.Time.After(latest.Time) { // the group has been erased since
		return upgrade
	}
	then, now := r.codeAt(ctx, written), r.codeAt(ctx, r.Catalog.InEffect(r.group))
	maps.DeleteFunc(then, func(name, code string) bool { return now[name] == "" || now[name] == code })
	maps.DeleteFunc(then, func(name, code string) bool { return r.cameFirst(ctx, name, code, now[name]) })
	isRollback := func(later rollout.Revision) bool {
		return later.Number > number && r.Catalog.CauseOf(ctx, r.group, later).Verb == string(plan.Rollback)
	}
	if !slices.ContainsFunc(history.Revisions, isRollback) { // a deploy may drop a migration that has done its work
		delete(then, allMigrations)
	}
	for _, old := range slices.Backward(history.Revisions) {
		if old.Number > number || len(then) == 0 {
			continue
		}
		code := r.codeAt(ctx, old)
		for name := range then {
			if code[name] == now[name] {
				return upgrade
			}
		}
		upgrade = old
	}
	return rollout.Revision{}
}

// cameFirst reports whether a service has had some code before it first had another. The change to that is then an upgrade,
// also if it is tried for the second time.
func (r *restoration) cameFirst(ctx context.Context, name, code, other string) bool {
	for _, old := range r.Catalog.Groups[r.group].Revisions {
		if had := r.codeAt(ctx, old)[name]; had == code || had == other {
			return had == code
		}
	}
	return false
}

// allMigrations is no service's name.
const allMigrations = "+migrations"

// codeAt identifies the image of each service, and under allMigrations the definitions of the migrations.
func (r *restoration) codeAt(ctx context.Context, revision rollout.Revision) map[string]string {
	code := map[string]string{}
	for _, s := range r.Catalog.ServicesAt(ctx, r.group, revision) {
		if len(s.Images) > 0 {
			code[s.Name] = s.Images[0].Pinned
		}
		code[allMigrations] = cmp.Or(code[allMigrations], allMigrations)
		if s.Once {
			code[allMigrations] += s.Summary().Digest
		}
	}
	return code
}

// failedMigration returns the first revision with a migration that has failed before a snapshot, since one that was done.
// After a day, the data in a backup counts as accepted, unless a repeated deploy has taken that backup.
func (r *restoration) failedMigration(ctx context.Context, latest transfer.Snapshot) (failed rollout.Revision) {
	for _, old := range slices.Backward(r.Catalog.Groups[r.group].Revisions) {
		if old.Time.After(latest.Time) {
			continue
		}
		if r.Catalog.WasDone(r.group, old) {
			break
		}
		m, _ := r.Catalog.Manifest(ctx, r.group, old) // a deletion has none
		migrates := slices.ContainsFunc(m.Services, func(e project.Entry) bool { return e.Once && !e.IsSkipped })
		isRecent := latest.Tag(transfer.ByTag) == transfer.ByDeploy || latest.Time.Sub(old.Time) < 24*time.Hour
		if migrates && isRecent {
			failed = old
		}
	}
	return failed
}
