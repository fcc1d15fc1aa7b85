package data

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A backup saves one service. Its steps end at its first failure, which does not hold up the other services.
type backup struct {
	*repository
	task      *task
	limit     limit
	grace     time.Duration // of its service's stop
	last      runs.Record
	shared    *sharedRepository
	mayCreate bool                // its repository
	earlier   []transfer.Snapshot // see awaitRepository
	isSuspect bool                // the last backup or restore has found damage
	isAlone   bool                // no other service shares its disk and its pause, so what does not fit them is left out
	capture

	isHourly bool          // in the place of its schedule
	saving   time.Duration // see timeSaving

	// The next three outlast an attempt.
	attempts
	uncopied error // see uncopiedServer
	taken    takenDump

	snapshot  transfer.Snapshot
	saved     runs.Saved
	proof     string
	expiredAt time.Time // set if this run applies retention to the service
	needsDump bool      // its trial has passed only with its dump
	failure   error
}

func newID() string { return strings.ToLower(rand.Text()[:8]) }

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
	b.failure = orCause(ctx, work(ctx))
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
		if !r.IsIn(b.Repository, b.names) { // that trial was of a snapshot in another repository
			r.Proved, r.Proof = time.Time{}, ""
		}
		r.Saved = b.saved
	}
	if b.proof != "" {
		r.Proved, r.Proof = time.Now(), b.proof
	}
}

// backUp saves some services, proves their snapshots, and forgets the snapshots that they no longer keep.
func (o *operation) backUp(ctx context.Context, all []*backup, request transfer.Backup) {
	began, run := time.Now(), newRun(ctx, request)
	defer run.end()
	for _, b := range all {
		b.step(ctx, func(ctx context.Context) error { return b.prepare(ctx, o, run) })
	}
	o.saveAtOneInstant(ctx, all, run)
	again := func(b *backup) {
		b.failure = nil
		b.step(ctx, func(ctx context.Context) error { return b.prepare(ctx, o, run) })
		o.saveAtOneInstant(ctx, []*backup{b}, run)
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
		b.step(ctx, b.markOrphans)
	}
	keepUp(ctx, all, request)
	for _, b := range all {
		b.failure = cmp.Or(b.failure, b.harm)
		b.saved.Took = time.Since(began)
		if b.failure != nil && b.repository != nil {
			b.failure = redacted{b.failure, redactOf(o.local, []project.Service{b.service}, b.failure.Error())}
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

func (b *backup) prepare(ctx context.Context, o *operation, run *backupRun) (err error) {
	request := run.request
	before := b.assignment
	b.capture, b.saved = capture{}, runs.Saved{}
	b.assignment, err = o.awaitCalm(ctx)
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(b.assignment, before) { // the dump of an earlier attempt is of another revision
		b.taken = takenDump{}
	}
	b.repository, err = o.ownRepository(ctx, b.task, request)
	if err != nil {
		return err
	}
	if err := request.CheckSettings(b.service.Name, *b.Backup); err != nil {
		return err
	}
	if b.IsInherited && run.leave == nil {
		run.leave, err = b.task.awaitOtherNodes(ctx, o.notef)
		if err != nil {
			return err
		}
	}
	if request.By == transfer.BySchedule {
		b.onStall = func(cause string) { b.task.recordStall(ctx, redactOf(b.local, []project.Service{b.service}, cause)) }
	}
	b.task.hasBegun = true
	if b.limit.cause == nil {
		b.limit = limitOf(b.service.Start().Tasks(), time.Now())
	}
	b.last, err = b.task.Read(ctx, b.task.store)
	if err != nil {
		return err
	}
	b.isSuspect = strings.Contains(b.last.Failure, errDamaged.Error())
	_, isNew := request.Settings[b.service.Name]
	b.mayCreate = isNew || request.By == transfer.ByOperator || !b.wasUsed(b.last) && !b.wasUsedByOthers(ctx)
	return run.share(ctx, b)
}

// wasUsedByOthers keeps a new service from creating anew the repository that it shares, which would hide its loss. In doubt it was.
func (b *backup) wasUsedByOthers(ctx context.Context) bool {
	return b.IsInherited && slices.ContainsFunc(b.assignment.Services, func(other project.Assigned) bool {
		last, err := b.task.of(other.Name).Read(ctx, b.task.store)
		return err != nil || last.Repository == runs.DataID("", b.Repository)
	})
}

// saveTogether takes the dumps BEFORE the files, so that each file which a row of a database names is there.
func (o *operation) saveTogether(ctx context.Context, all []*backup, request transfer.Backup) {
	defer timeSaving(all)()
	copies := &copySet{}
	defer copies.remove()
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
	o.finishCopies(ctx, state.Without(all, func(b *backup) bool { return b.failure != nil || !b.stops }))
	o.finishUnderPause(ctx, state.Without(all, func(b *backup) bool { return b.failure != nil || b.stops || len(b.copies) == 0 }))
	for _, b := range all {
		b.step(ctx, b.takeCopies)
		b.step(ctx, b.describeServer)
	}
	for i, b := range all {
		copies.removeUnused(all[i:])
		if !slices.ContainsFunc(all, (*backup).needsAttempt) { // or else all are repeated
			b.step(ctx, func(ctx context.Context) error { return b.upload(ctx, request) })
		}
		_ = os.RemoveAll(b.dir) // for the space; the end of the operation reports it
	}
}

// chooseSeries returns the tag of the snapshot's series, and sets the warning that goes with it.
func (b *backup) chooseSeries(request transfer.Backup) string {
	if b.lack != nil {
		b.saved.Warning = b.lack.Error()
		return transfer.StateTag + transfer.Partial
	}
	if warning := b.checkShrinkage(); warning != "" && !request.AcceptsSize {
		b.saved.Warning = warning
		return transfer.StateTag + transfer.Shrunk
	}
	if b.taken.failure != nil {
		const format = "its files are saved, but its dump has failed, so they may have damaged pages, and the snapshots with dumps all stay: %v; the client's messages are in the output of 'appctl backup -p %s %s'"
		b.saved.Warning = redactOf(b.local, []project.Service{b.service}, fmt.Sprintf(format, b.taken.failure, b.local.Group, b.service.Name))
		return transfer.StateTag + transfer.Undumped
	}
	return transfer.ByTag + request.By
}

// tags returns the tags of the new snapshot.
func (b *backup) tags(series, run string) []string {
	bytes := b.bytes
	if b.taken.id != "" { // release 0.7.0 compares this with its own dump and the files beside that
		bytes = b.content + b.taken.bytes
	}
	tags := []string{
		b.service.Name, transfer.ClusterTag + b.owner.Cluster, series, fmt.Sprint(transfer.RevisionTag, b.revision), fmt.Sprint(transfer.BytesTag, bytes),
		fmt.Sprint(transfer.ContentTag, b.content), transfer.RunTag + run, transfer.PointTag + b.point, transfer.RecipeTag + b.recipe(),
	}
	if b.taken.id != "" {
		tags = append(tags, transfer.DumpTag+b.taken.id, fmt.Sprint(transfer.DumpedTag, b.taken.bytes))
	}
	if b.hasServerFiles() {
		tags = append(tags, transfer.ServerTag+b.description.Engine, fmt.Sprint(transfer.StoredTag, b.stored))
	}
	if b.IsInherited && b.stops {
		tags = append(tags, transfer.CopyTag+transfer.Stopped)
	}
	if b.isStatic {
		tags = append(tags, transfer.Static)
	}
	if b.tables() >= 0 {
		tags = append(tags, fmt.Sprint(transfer.TablesTag, b.tables()))
	}
	if b.isEmpty() {
		tags = append(tags, transfer.TrialTag+transfer.Empty)
	}
	return append(tags, b.countTags()...)
}

func (b *backup) upload(ctx context.Context, request transfer.Backup) error {
	series := b.chooseSeries(request)
	s := transfer.Snapshot{Time: cmp.Or(b.instant, time.Now()).UTC(), Group: b.local.Group, Tags: b.tags(series, request.Run)}
	args := []string{"backup", "--host", s.Group, "--tag", strings.Join(s.Tags, ",")}
	for _, m := range b.mounts {
		s.Paths = append(s.Paths, m.Target)
		args = append(args, m.Target)
		if b.viewAt(m.Source) == nil && treecopy.IsMountPoint(m.Source) {
			args = append(args, "--exclude", path.Join(m.Target, treecopy.LostAndFound))
		}
	}
	slices.Sort(s.Paths)
	summary, err := b.save(ctx, run{args: append(args, b.optionsFor(s)...), mounts: b.mounts, viewMount: b.viewMount()})
	switch {
	case errors.Is(err, errIncomplete):
		marking, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
		defer cancel()
		if unmarked := b.retag(marking, "--set", strings.Join(uncounted(transfer.AsIncomplete(s.Tags)), ",")); unmarked != nil {
			return errors.Join(err, unmarked)
		}
		return b.explainLoss(err)
	case errors.Is(err, errNoSpace) && b.IsInDirectory():
		unpruned := b.do(ctx, "prune", "--max-repack-size", "0") // what it has written so far
		return errors.Join(err, unpruned)
	case err != nil:
		return err
	}
	return b.adopt(ctx, s, summary)
}

// disks returns the directories of the node that restic writes to.
func (r *repository) disks() []string {
	if r.IsInDirectory() {
		return []string{r.local.Path(), observe.RealPath(r.Repository)}
	}
	return []string{r.local.Path()}
}

// retag gives the new snapshot another ID.
func (b *backup) retag(ctx context.Context, options ...string) error {
	if err := b.do(ctx, append([]string{"tag", "--tag", b.service.Name + "," + transfer.PointTag + b.point}, options...)...); err != nil {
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
	found, err := decode[[]transfer.Snapshot](ctx, b.repository, run{args: []string{"snapshots", "--tag", b.service.Name + "," + transfer.PointTag + b.point}})
	found = transfer.WithoutOriginals(found)
	if err != nil || len(found) == 0 {
		return cmp.Or(err, errors.New("the repository does not have the new snapshot"))
	}
	b.snapshot = found[len(found)-1]
	return nil
}
