// Package save takes the backups of a node's services: it dumps and copies their data, uploads that, and then checks,
// proves and expires snapshots. The verbs of package helper and package session call it.
package save

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A backup saves one service. Its steps end at its first failure, which does not hold up the other services.
type backup struct {
	op        *operation.Operation
	repo      *repository.Repository
	task      *schedule.Task
	limit     limit
	grace     time.Duration // of its service's stop
	last      runs.Record
	run       *backupRun
	shared    *sharedRepository
	mayCreate bool                // its repository
	earlier   []transfer.Snapshot // see awaitRepository
	isSuspect bool                // the last backup or restore has found damage
	isAlone   bool                // no other service shares its disk and its pause, so what does not fit them is left out
	capture   capture
	db        databases

	isHourly bool          // in the place of its schedule
	saving   time.Duration // see timeSaving

	// The next three outlast an attempt.
	attempts attempts
	uncopied error // see uncopiedServer
	taken    takenDump

	snapshot  transfer.Snapshot
	saved     runs.Saved
	proof     string
	expiredAt time.Time // set if this run applies retention to the service
	needsDump bool      // its trial has passed only with its dump
	failure   error
}

// step does some work within the backup's limit, unless the backup has failed.
func (b *backup) step(ctx context.Context, work func(context.Context) error) {
	if b.failure != nil {
		return
	}
	if b.limit.cause != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, b.limit.left, b.limit.cause)
		defer cancel()
		defer func(began time.Time) { b.limit.left -= time.Since(began) }(time.Now())
	}
	b.failure = operation.OrCause(ctx, work(ctx))
}

func failAll(all []*backup, err error) {
	for _, b := range all {
		b.failure = cmp.Or(b.failure, err)
	}
}

// note adds the backup's results to the record of its runs.
func (b *backup) note(r *runs.Record) {
	b.noteUpkeep(r)
	if !b.saved.Snapshot.IsZero() {
		if !r.IsIn(b.repo.Settings.Repository, b.capture.names) { // that trial was of a snapshot in another repository
			r.Proved, r.Proof = time.Time{}, ""
		}
		r.Saved = b.saved
		if b.last.Restored != nil {
			r.Restored = nil
		}
	}
	if b.proof != "" {
		r.Proved, r.Proof = time.Now(), b.proof
	}
}

// backUp saves some services, proves their snapshots, and forgets the snapshots that they no longer keep.
func backUp(ctx context.Context, o *operation.Operation, all []*backup, request transfer.Backup) {
	began, run := time.Now(), newRun(ctx, request, all)
	defer run.end()
	for _, b := range all {
		b.step(ctx, func(ctx context.Context) error { return b.prepare(ctx, o, run) })
	}
	saveAtOneInstant(ctx, o, all, run)
	again := func(b *backup) {
		b.failure = nil
		b.step(ctx, func(ctx context.Context) error { return b.prepare(ctx, o, run) })
		saveAtOneInstant(ctx, o, []*backup{b}, run)
	}
	for _, b := range all {
		if errors.Is(b.failure, errRedeployed) || isTooLarge(b.failure) && len(all) > 1 {
			again(b)
		}
		if uncopied, isOfServer := errors.AsType[uncopiedServer](b.failure); isOfServer {
			b.uncopied = uncopied.error
			again(b)
		}
	}
	for _, b := range all {
		b.step(ctx, b.checkInodes)
	}
	seal(ctx, run)
	for _, b := range all {
		b.step(ctx, b.markOrphans)
	}
	keepUp(ctx, all, request)
	expireAfterFailures(ctx, all, request)
	for _, b := range all {
		b.failure = cmp.Or(b.failure, b.capture.harm)
		b.saved.Took = time.Since(began)
		if b.failure != nil && b.repo != nil {
			b.failure = redacted{b.failure, b.repo.Redact(b.failure.Error())}
		}
	}
}

// A redacted error has none of the credentials that only its backup knows.
type redacted struct {
	cause error
	text  string
}

func (r redacted) Error() string { return r.text }
func (r redacted) Unwrap() error { return r.cause }

func (b *backup) prepare(ctx context.Context, o *operation.Operation, run *backupRun) (err error) {
	b.op, b.run = o, run
	request := run.request
	before := b.capture.assignment
	b.capture, b.db, b.saved = capture{}, databases{}, runs.Saved{}
	b.capture.assignment, err = o.AwaitCalm(ctx)
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(b.capture.assignment, before) { // the dump of an earlier attempt is of another revision
		b.taken = takenDump{}
	}
	b.repo, err = b.task.Repository(ctx, o, request)
	if err != nil {
		return err
	}
	if err := request.CheckSettings(b.repo.Service.Name, *b.repo.Settings); err != nil {
		return err
	}
	if b.repo.Settings.IsInherited && run.leave == nil {
		run.leave, err = b.task.AwaitOtherNodes(ctx, o.Notef)
		if err != nil {
			return err
		}
	}
	if request.By == transfer.BySchedule {
		b.repo.OnStall = func(cause string) { b.task.RecordStall(ctx, b.repo.Redact(cause)) }
	}
	b.task.HasBegun = true
	if b.limit.cause == nil {
		b.limit = limitOf(b.repo.Service.Start().Tasks(), time.Now())
	}
	b.last, err = b.task.Read(ctx, b.task.Store)
	if err != nil {
		return err
	}
	b.isSuspect = errors.Is(b.last.Code.Received(b.last.Failure), errcode.Damaged)
	_, isNew := request.Settings[b.repo.Service.Name]
	b.mayCreate = isNew || request.By == transfer.ByOperator || !b.repo.WasUsed(b.last) && !b.wasUsedByOthers(ctx)
	return run.attach(ctx, b)
}

// wasUsedByOthers keeps a new service from creating anew the repository that it shares, which would hide its loss. In doubt it was.
func (b *backup) wasUsedByOthers(ctx context.Context) bool {
	return b.repo.Settings.IsInherited && slices.ContainsFunc(b.capture.assignment.Services, func(other project.Assigned) bool {
		last, err := b.task.Of(other.Name).Read(ctx, b.task.Store)
		return err != nil || last.Repository == runs.DataID("", b.repo.Settings.Repository)
	})
}

// saveTogether takes the dumps BEFORE the files, so that each file which a row of a database names is there.
func saveTogether(ctx context.Context, o *operation.Operation, all []*backup, request transfer.Backup) {
	defer timeSaving(all)()
	copies := &copySet{}
	defer copies.removeUnused(nil)
	for _, b := range all {
		b.isAlone = len(all) == 1
		b.step(ctx, func(ctx context.Context) error { return b.gather(ctx, request) })
	}
	for _, b := range all {
		b.step(ctx, b.dump)
	}
	for _, b := range all {
		b.step(ctx, func(ctx context.Context) error { return b.gatherFiles(ctx, copies) })
	}
	for _, b := range all {
		b.step(ctx, b.awaitRepository)
	}
	finishCopies(ctx, o, state.Without(all, func(b *backup) bool { return b.failure != nil || !b.capture.stops }))
	finishUnderPause(ctx, o, state.Without(all, func(b *backup) bool { return b.failure != nil || b.capture.stops || len(b.capture.copies) == 0 }))
	for _, b := range all {
		b.step(ctx, b.takeCopies)
		b.step(ctx, b.describeServer)
	}
	for i, b := range all {
		copies.removeUnused(all[i:])
		if !slices.ContainsFunc(all, (*backup).needsAttempt) { // or else all are repeated
			b.step(ctx, func(ctx context.Context) error { return b.upload(ctx, request) })
			b.step(ctx, b.leaveBaselines)
		}
		_ = os.RemoveAll(b.capture.dir) // for the space; the end of the operation reports it
	}
}

// chooseSeries returns the tag of the snapshot's series, and sets the warning that goes with it.
func (b *backup) chooseSeries(request transfer.Backup) string {
	if b.capture.lack != nil {
		b.saved.Warning, b.saved.WarningCode = b.capture.lack.Error(), errcode.Other
		return transfer.StateTag + transfer.Partial
	}
	if warning := b.checkShrinkage(); warning != "" && !request.AcceptsSize {
		b.saved.Warning, b.saved.WarningCode = warning, errcode.Shrunk
		return transfer.StateTag + transfer.Shrunk
	}
	if b.taken.failure != nil {
		const format = "its files are saved, but its dump has failed, so they may have damaged pages, and the snapshots with dumps all stay: %v; the client's messages are in the output of 'appctl backup -p %s %s'"
		b.saved.Warning = b.repo.Redact(fmt.Sprintf(format, b.taken.failure, b.op.Local.Group, b.repo.Service.Name))
		b.saved.WarningCode = errcode.Other
		return transfer.StateTag + transfer.Undumped
	}
	return transfer.ByTag + request.By
}

// tags returns the tags of the new snapshot.
func (b *backup) tags(series string, id backupset.ID) []string {
	bytes := b.capture.bytes
	if b.taken.id != "" { // the dump stands for the server's own files
		bytes = b.capture.content + b.taken.bytes
	}
	tags := []string{
		b.repo.Service.Name, transfer.ClusterTag + b.repo.Owner.Cluster, series, fmt.Sprint(transfer.RevisionTag, b.capture.revision), fmt.Sprint(transfer.BytesTag, bytes),
		fmt.Sprint(transfer.ContentTag, b.capture.content), transfer.PointTag + b.capture.point, transfer.RecipeTag + b.recipe(),
	}
	if b.taken.id != "" {
		tags = append(tags, transfer.DumpTag+b.taken.id, fmt.Sprint(transfer.DumpedTag, b.taken.bytes))
	}
	if b.db.hasServerFiles() {
		tags = append(tags, transfer.ServerTag+b.db.description.Engine, fmt.Sprint(transfer.StoredTag, b.capture.stored))
	}
	if b.repo.Settings.IsInherited && b.capture.stops {
		tags = append(tags, transfer.CopyTag+transfer.Stopped)
	}
	if b.capture.isStatic {
		tags = append(tags, transfer.Static)
	}
	if b.db.tables() >= 0 {
		tags = append(tags, fmt.Sprint(transfer.TablesTag, b.db.tables()))
	}
	if b.db.keys() >= 0 {
		tags = append(tags, fmt.Sprint(transfer.KeysTag, b.db.keys()))
	}
	if b.isEmpty() {
		tags = append(tags, transfer.TrialTag+transfer.Empty)
	}
	return slices.Concat(tags, b.sizes().Tags(), b.countTags(), id.Tags(), backupset.KeepTags(b.repo.Settings.Keep, b.repo.Settings.KeepWithin))
}

func (b *backup) upload(ctx context.Context, request transfer.Backup) error {
	series := b.chooseSeries(request)
	s := transfer.Snapshot{Time: cmp.Or(b.capture.instant, time.Now()).UTC(), Group: b.op.Local.Group, Tags: b.tags(series, b.takeNumber())}
	s.Tags = append(s.Tags, b.recordForUpload()...)
	args := []string{"backup", "--host", s.Group, "--tag", strings.Join(s.Tags, ",")}
	for _, m := range b.capture.mounts {
		s.Paths = append(s.Paths, m.Target)
		args = append(args, m.Target)
		if b.viewAt(m.Source) == nil && treecopy.IsMountPoint(m.Source) {
			args = append(args, "--exclude", path.Join(m.Target, treecopy.LostAndFound))
		}
	}
	slices.Sort(s.Paths)
	summary, err := b.save(ctx, repository.Run{Args: append(args, b.optionsFor(s)...), Mounts: b.capture.mounts, ViewMount: b.viewMount()})
	switch {
	case errors.Is(err, restic.ErrIncomplete):
		marking, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
		defer cancel()
		if unmarked := b.retag(marking, "--set", strings.Join(uncounted(transfer.AsIncomplete(s.Tags)), ",")); unmarked != nil {
			return errors.Join(err, unmarked)
		}
		return b.explainLoss(err)
	case errors.Is(err, diskspace.ErrNoSpace) && b.repo.Settings.IsInDirectory():
		unpruned := b.repo.PruneUnused(ctx) // what it has written so far
		return errors.Join(err, unpruned)
	case err != nil:
		return err
	}
	return b.adopt(ctx, s, summary)
}

// retag gives the new snapshot another ID.
func (b *backup) retag(ctx context.Context, options ...string) error {
	which := []string{"--tag", b.repo.Service.Name + "," + transfer.PointTag + b.capture.point}
	if b.snapshot.Tag(transfer.PointTag) == b.capture.point { // an append-only destination still has the earlier copies
		which = []string{b.snapshot.ID}
	}
	if err := b.repo.Do(ctx, slices.Concat([]string{"tag"}, options, which)...); err != nil {
		return err
	}
	if err := b.findSnapshot(ctx); err != nil {
		return err
	}
	if b.snapshot.Original == "" { // restic exits with 0 all the same
		return errors.New("restic could not tag the snapshot")
	}
	return nil
}

func (b *backup) findSnapshot(ctx context.Context) error {
	found, err := repository.Decode[[]transfer.Snapshot](ctx, b.repo, repository.Run{Args: []string{"snapshots", "--tag", b.repo.Service.Name + "," + transfer.PointTag + b.capture.point}})
	found = transfer.WithoutOriginals(found)
	if err != nil || len(found) == 0 {
		return cmp.Or(err, errors.New("the repository does not have the new snapshot"))
	}
	b.snapshot = found[len(found)-1]
	return nil
}
