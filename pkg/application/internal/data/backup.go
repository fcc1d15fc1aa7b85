package data

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/application/internal/observe"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/application/internal/treecopy"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
	"github.com/corebox-os/corebox/pkg/size"
)

// A backup is that of one service. Its steps end at its first failure, which does not hold up the other services.
type backup struct {
	*repository
	task      *task
	limit     limit
	grace     time.Duration // of its service's stop
	earlier   []transfer.Snapshot
	isSuspect bool // the last backup or restore has found damage
	capture

	snapshot transfer.Snapshot
	saved    runs.Saved
	proof    string
	failure  error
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

// backUp saves some services, proves their snapshots, and forgets those that they no longer keep.
func (o *operation) backUp(ctx context.Context, all []*backup, request transfer.Backup) {
	ctx, stop := o.untilRestore(ctx)
	defer stop()
	for _, b := range all { // BEFORE a service is stopped for nothing
		b.step(ctx, func(ctx context.Context) error { return b.prepare(ctx, o, request) })
	}
	o.saveTogether(ctx, all, request)
	for _, b := range all {
		if errors.Is(b.failure, errRedeployed) || errors.Is(b.failure, errNoSpace) && len(all) > 1 {
			b.failure = nil
			b.step(ctx, func(ctx context.Context) error { return b.prepare(ctx, o, request) })
			o.saveTogether(ctx, []*backup{b}, request)
		}
	}
	for _, b := range all {
		b.step(ctx, b.checkInodes)
		b.step(ctx, b.check)
		b.step(ctx, func(ctx context.Context) error { return b.prove(ctx, request.AcceptsSize) })
		b.step(ctx, b.forget)
		b.failure = cmp.Or(b.failure, b.harm)
	}
}

// restoreLock is locked while a restore waits for project.DataLock.
const restoreLock = "restore.lock"

// untilRestore returns a context that ends when a restore is waiting.
func (o *operation) untilRestore(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for host := o.host(o.local); ctx.Err() == nil; host.Sleep(ctx, time.Second) {
			brief, end := context.WithTimeout(ctx, time.Second)
			unlock, err := host.Lock(brief, restoreLock)
			end()
			if err == nil {
				unlock()
			}
			if errors.Is(err, context.DeadlineExceeded) {
				cancel(fmt.Errorf("%w for a restore", errStopped))
			}
		}
	})
	return ctx, func() {
		cancel(nil)
		watcher.Wait()
	}
}

func (b *backup) prepare(ctx context.Context, o *operation, request transfer.Backup) (err error) {
	b.capture, b.saved = capture{}, runs.Saved{}
	b.assignment, err = o.awaitCalm(ctx)
	if err != nil {
		return err
	}
	b.repository, err = o.ownRepository(ctx, b.task)
	if err != nil {
		return err
	}
	settings, isNew := request.Settings[b.service.Name]
	if isNew {
		b.Backup, b.service = &settings, b.service.WithBackup(settings)
		b.service.Hidden = slices.Concat(b.service.Hidden, request.Hidden)
	}
	if request.By == transfer.BySchedule {
		b.onStall = func(cause string) { b.task.recordStall(ctx, cause) }
	}
	b.task.hasBegun = true
	if b.limit.cause == nil {
		b.limit = limitOf(b.service.Start().Tasks(), time.Now())
	}
	last, err := b.task.Read(ctx, b.task.store)
	if err != nil {
		return err
	}
	b.isSuspect = strings.Contains(last.Failure, errDamaged.Error())
	b.earlier, err = b.open(ctx, isNew || request.By == transfer.ByOperator || !b.wasUsed(last))
	if b.IsInDirectory() && b.wasUsed(last) && last.Node != b.task.node && transfer.Lacks(b.earlier, last.Snapshot) {
		b.saved.Warning = fmt.Sprintf("its repository is a directory, and the snapshots up to %s have stayed on %s", runs.Format(last.Snapshot), last.Node)
	}
	return err
}

// saveTogether takes the dumps BEFORE the files, so that each file which a row of a database names is there.
func (o *operation) saveTogether(ctx context.Context, all []*backup, request transfer.Backup) {
	for _, b := range all {
		b.step(ctx, b.gather)
	}
	for _, b := range all {
		b.step(ctx, b.dump)
	}
	o.finishCopies(ctx, state.Without(all, func(b *backup) bool { return b.failure != nil || !b.IsAtRest() }))
	for _, b := range all {
		if b.failure != nil {
			_ = os.RemoveAll(b.dir) // for the space; the end of the operation reports it
		}
	}
	for _, b := range all {
		b.step(ctx, func(ctx context.Context) error { return b.upload(ctx, request) })
		_ = os.RemoveAll(b.dir) // likewise
	}
}

func (b *backup) upload(ctx context.Context, request transfer.Backup) error {
	series := transfer.ByTag + request.By
	if baseline := b.owner.Baseline(b.earlier); b.hasShrunkFrom(baseline) && !request.AcceptsSize {
		series = transfer.StateTag + transfer.Shrunk
		const format = runs.Shrinkage + " to less than half of %s, so the earlier snapshots all stay; bring it back with 'appctl restore -p %s --snapshot %.8s', or agree with 'appctl backup -p %[2]s %[4]s --accept-size'"
		b.saved.Warning = fmt.Sprintf(format, size.Human(uint64(baseline.Bytes())), b.local.Group, baseline.ID, b.service.Name)
	}
	tags := []string{
		b.service.Name, transfer.ClusterTag + b.owner.Cluster, series, fmt.Sprint(transfer.RevisionTag, b.revision), fmt.Sprint(transfer.BytesTag, b.bytes),
		transfer.RunTag + request.Run, transfer.PointTag + b.point, transfer.RecipeTag + b.recipe(),
	}
	args := []string{"backup", "--host", b.local.Group, "--tag", strings.Join(tags, ",")}
	for _, m := range b.mounts {
		args = append(args, m.Target)
		if treecopy.IsMountPoint(m.Source) {
			args = append(args, "--exclude", path.Join(m.Target, treecopy.LostAndFound))
		}
	}
	err := whileSpaceLasts(ctx, b.disks(), func(ctx context.Context) error { return b.restic(ctx, run{args: args, mounts: b.mounts}) })
	switch {
	case errors.Is(err, errIncomplete):
		marking, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
		defer cancel()
		unmarked := b.retag(marking, "--remove", series, "--add", transfer.StateTag+transfer.Incomplete)
		return errors.Join(err, unmarked)
	case errors.Is(err, errNoSpace) && b.IsInDirectory():
		unpruned := b.do(ctx, "prune", "--max-repack-size", "0") // what it has written so far
		return errors.Join(err, unpruned)
	case err != nil:
		return err
	}
	return b.findSnapshot(ctx)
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

// check is needed because restic uploads nothing that the repository's index has, even if its file is gone.
func (b *backup) check(ctx context.Context) error {
	err := whileSpaceLasts(ctx, b.disks(), func(ctx context.Context) error { return b.do(ctx, "check", "--no-lock") })
	if errors.Is(err, errNoSpace) { // for its cache
		err = b.do(ctx, "check", "--no-lock", "--no-cache")
	}
	if err != nil {
		err = b.reject(ctx, err)
		return fmt.Errorf("the repository fails its check; if it is damaged, run 'restic repair index' on it and back up again, and only if that fails too, 'restic repair snapshots --forget': %w", err)
	}
	b.saved.Node, b.saved.Snapshot, b.saved.Point = b.task.node, b.snapshot.Time, b.point
	b.saved.SetData(b.Repository, b.names)
	return nil
}
