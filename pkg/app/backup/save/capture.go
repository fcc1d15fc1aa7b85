package save

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/pause"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file gets what a snapshot holds. restic sees only data that is complete and at rest, unless the service asks for a live backup.

var errRedeployed = errors.New("the group was changed during the backup")

// A capture is a service's data, ready for restic.
type capture struct {
	assignment project.Assignment // under which it is taken
	revision   int
	project    []string // all services of that revision
	point      string
	instant    time.Time // of its pause, or at which its own dump began; zero for live data
	data       []locate.Location
	names      []string          // of the places that it has
	remote     []locate.Location // on a network file system, and saved only by a dump
	dir        string            // has the output of its dump command
	copies     []*stagedCopy
	stops      bool // the service is stopped for the last pass over them. Otherwise it is paused
	takesDump  bool // of the described server
	hasFiles   bool
	isStatic   bool  // see transfer.Static
	lack       error // why the snapshot is without some data
	mounts     []mount.Mount
	inodes     map[string]uint64 // of the exposed data that restic reads in place, by its path in the snapshot
	bytes      int64
	content    int64            // see transfer.ContentTag
	stored     int64            // see transfer.StoredTag
	byMount    map[string]int64 // see transfer.MountTag
	harm       error            // what no longer works since the pause
}

func (b *backup) checkAssignment() error {
	now, err := b.op.Local.Assignment()
	if err == nil && !reflect.DeepEqual(now, b.capture.assignment) {
		return errRedeployed
	}
	return err
}

// gather finds the data, chooses the method, and records the definition.
func (b *backup) gather(ctx context.Context, request transfer.Backup) error {
	facts, err := b.op.Look(ctx, b.repo.Service)
	if err != nil {
		return err
	}
	all, err := locate.SavedData(facts, *b.repo.Settings)
	if err != nil && len(b.repo.Settings.Dump) == 0 {
		return err
	}
	for _, l := range all {
		switch {
		case b.hasRepositoryIn(l):
			return fmt.Errorf("%s has the destination of the backups in it, which a restore would replace; choose another, or give the service \"backup: {exclude: [%s]}\"", l.Name, l.Target)
		case !l.IsRemote:
			b.capture.data = append(b.capture.data, l)
		case len(b.repo.Settings.Dump) == 0:
			b.op.Notef("%s is on a network file system, and is left out", l.Name)
			b.leaveOut(l)
		default:
			b.capture.remote = append(b.capture.remote, l)
		}
	}
	b.capture.names = slices.Concat(b.repo.Service.SavedData(), locate.SavedNames(facts, b.capture.data))
	b.capture.isStatic = len(b.repo.Settings.Dump) == 0 && locate.HaveOnlyProjectFiles(facts, all)
	b.capture.point, b.capture.stops = operation.NewID(), b.repo.Settings.IsAtRest()
	if b.repo.Settings.IsInherited {
		if err := b.chooseMethod(ctx, facts, request); err != nil {
			return err
		}
	}
	return b.recordDefinition(ctx, facts)
}

// hasRepositoryIn is for the cluster's destination. A deploy has checked a repository of the service's own.
func (b *backup) hasRepositoryIn(l locate.Location) bool {
	return b.repo.Settings.IsInherited && b.repo.Settings.IsInDirectory() && !l.IsRemote && spec.IsBelow(l.Place.Path, observe.RealPath(b.repo.Settings.Repository))
}

// gatherFiles makes a first copy of the files while the service runs.
func (b *backup) gatherFiles(ctx context.Context, copies *copySet) error {
	if len(b.repo.Settings.Dump) > 0 {
		return b.addReads()
	}
	if len(b.capture.data) == 0 && !b.repo.Settings.IsInherited {
		return errors.New("the service has no data on this node")
	}
	for _, l := range b.capture.data {
		if b.repo.Settings.Live && b.skipsIn(l) == nil && !b.needsJournal(ctx, l) {
			b.add(l, l.Place.Path)
			continue
		}
		c := copies.of(ctx, b, l)
		b.capture.copies = append(b.capture.copies, c)
		if c.err != nil && !b.mayLack(c) && !b.fallsBackToLive(c) {
			return b.explain(c)
		}
	}
	if b.repo.Settings.Live {
		return b.noteInodes(b.capture.data)
	}
	return nil
}

// addReads puts the volumes that are only read beside a dump, which does not stand for them. Nothing writes to them, so they
// need no copy. The totals stay those of the dump, whose loss a large archive would hide.
func (b *backup) addReads() error {
	reads := state.Without(b.capture.data, func(l locate.Location) bool { return !b.repo.Settings.IsInherited || !l.Place.ReadOnly })
	for _, l := range reads {
		b.capture.mounts = append(b.capture.mounts, operation.Bind(l.Place.Path, transfer.FilesPath+locate.StagedName(l.Target), true))
		b.noteSize(l, l.Place.Path, b.contentOf(l, l.Place.Path))
	}
	return b.noteInodes(reads)
}

// add puts a directory or a file into the snapshot, in the place of some data.
func (b *backup) add(l locate.Location, source string) {
	b.capture.mounts = append(b.capture.mounts, operation.Bind(source, transfer.FilesPath+locate.StagedName(l.Target), true))
	b.capture.bytes += b.usageOf(source, nil)
	content := b.contentOf(l, source)
	b.capture.content += content
	b.noteSize(l, source, content)
	b.capture.stored += b.storedIn(l, source)
	b.capture.hasFiles = b.capture.hasFiles || !b.db.hasServerIn(l) && b.hasContent(source)
}

func (b *backup) hasContent(source string) bool {
	view := b.viewAt(source)
	if view == nil {
		return observe.HasContent(source, nil)
	}
	files, links := view.Count()
	return files+links > 0
}

// takeCopies adds the finished copies to the backup.
func (b *backup) takeCopies(context.Context) error {
	var lacking []string
	for _, c := range b.capture.copies {
		l := b.locationOf(c)
		if c.err == nil && c.view != nil {
			c.view.Show()
		}
		if c.err == nil {
			b.add(l, c.To)
			continue
		}
		if b.fallsBackToLive(c) {
			b.addWithoutJournal(l, c.err)
			continue
		}
		if !b.mayLack(c) || len(lacking) == len(b.capture.data)-1 {
			return b.explain(c)
		}
		lacking = append(lacking, b.explain(c).Error())
		b.leaveOut(l)
	}
	b.capture.data = state.Without(b.capture.data, func(l locate.Location) bool { return slices.Contains(b.saved.LeftOut, l.Name) })
	if len(lacking) > 0 {
		b.capture.lack = errors.New(observe.Redact(b.op.Local, "only the rest is saved, because "+strings.Join(lacking, "; ")))
	}
	return nil
}

// leaveOut also notes the name that the service's definition has for the data, by which the status looks it up.
func (b *backup) leaveOut(l locate.Location) {
	b.saved.LeftOut = slices.Compact(append(b.saved.LeftOut, l.Name, b.repo.Service.DataAt(l.Target)))
}

// locationOf returns the service's own location for a copy that it may share with other services.
func (b *backup) locationOf(c *stagedCopy) locate.Location {
	return b.capture.data[slices.IndexFunc(b.capture.data, func(l locate.Location) bool { return l.Place.Path == c.Place.Path })]
}

func (b *backup) copyOf(l locate.Location) *stagedCopy {
	return b.capture.copies[slices.IndexFunc(b.capture.copies, func(c *stagedCopy) bool { return c.Place.Path == l.Place.Path })]
}

// mayLack reports whether the snapshot is saved without a copy that has failed.
func (b *backup) mayLack(c *stagedCopy) bool {
	return b.repo.Settings.IsInherited && b.isAlone && isTooLarge(c.err) && c.skips == nil && !b.hasOtherWay(c)
}

// hasOtherWay reports whether a copy that has failed is of a server which a dump or a stop could save.
func (b *backup) hasOtherWay(c *stagedCopy) bool {
	return b.db.hasServerFiles() && b.db.hasServerIn(b.locationOf(c)) && (b.db.canDump() || !errors.Is(c.err, diskspace.ErrNoSpace))
}

// explain adds the choices to the failure of a copy.
func (b *backup) explain(c *stagedCopy) error {
	const choices = "in its x-corebox.backup, %s\"live: true\" reads the files while they change, and \"exclude: [%s]\" leaves them out"
	l := b.locationOf(c)
	switch {
	case b.hasOtherWay(c):
		return uncopiedServer{fmt.Errorf("%s cannot be copied: %w", l.Name, c.err)}
	case errors.Is(c.err, pause.ErrTooLong):
		return fmt.Errorf("%s cannot be copied: %w; "+choices, l.Name, c.err, `"stop: true" stops the service for as long as that takes, `, l.Target)
	case errors.Is(c.err, diskspace.ErrNoSpace) && b.repo.Settings.IsInherited:
		return fmt.Errorf("%s cannot be copied: %w; free some or, "+choices, l.Name, c.err, "", l.Target)
	case errors.Is(c.err, diskspace.ErrNoSpace):
		return fmt.Errorf("%w; a backup first copies the files that change, unless it is live, and can use their own disk only if they are in a directory below its mount point", c.err)
	}
	return c.err
}

func isTooLarge(err error) bool {
	return errors.Is(err, diskspace.ErrNoSpace) || errors.Is(err, pause.ErrTooLong)
}

// isEmpty reports whether the snapshot has no file and no table, so that no trial could prove anything.
func (b *backup) isEmpty() bool {
	if b.db.doubt != "" { // the program may have all its data in memory
		return false
	}
	return len(b.repo.Settings.Dump) == 0 && !b.capture.hasFiles && (!b.db.description.HasDumps() || b.db.tables() == 0)
}

func (b *backup) dump(ctx context.Context) (err error) {
	if len(b.repo.Settings.Dump) == 0 {
		return b.askServers(ctx)
	}
	if err := b.awaitRepository(ctx); err != nil { // a dump may take hours
		return err
	}
	b.capture.bytes = b.usageOfDumped()
	b.capture.dir, err = b.op.Scratch(b.capture.bytes, b.capture.data)
	if err != nil {
		return err
	}
	c, err := b.op.AwaitService(ctx, b.repo.Service, operation.StartPatience)
	if err != nil {
		b.op.Notef("%v", err)
		return cmp.Or(b.checkAssignment(), errors.New("the service does not run, or is not healthy"))
	}
	file, err := os.OpenFile(filepath.Join(b.capture.dir, transfer.DumpPath), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	b.capture.instant = time.Now()
	err = b.op.Exec(ctx, c.ID, operation.Execution{Name: "dump", Words: b.repo.Settings.Dump, Stdout: diskspace.SparingWriter{Writer: file, Dir: filepath.Dir(b.capture.dir)}})
	b.capture.bytes, _ = file.Seek(0, io.SeekCurrent) // 0 is refused
	if err := cmp.Or(b.checkAssignment(), err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	if b.capture.bytes == 0 {
		return errors.New("the dump command has written nothing to its standard output")
	}
	b.capture.mounts, b.capture.content = append(b.capture.mounts, operation.Bind(file.Name(), transfer.DumpPath, true)), b.capture.bytes
	return nil
}

// usageOfDumped measures the data that a dump stands for.
func (b *backup) usageOfDumped() (bytes int64) {
	for _, l := range b.capture.data {
		if !l.Place.ReadOnly {
			bytes += treecopy.Usage(l.Place.Path)
		}
	}
	return bytes
}

// finishCopies stops the writers of all the data at once, and only for what they have changed during the first copy.
// So the pause depends neither on the network nor on the repositories.
func finishCopies(ctx context.Context, o *operation.Operation, all []*backup) {
	if len(all) == 0 {
		return
	}
	var running state.Containers
	failAll(all, o.InTurn(ctx, func() (err error) {
		running, err = lastPass(ctx, o, all)
		return err
	}))
	harm := o.BringBack(ctx, running, all[0].capture.assignment)
	if harm != nil {
		harm = fmt.Errorf("the snapshot is saved, but after the pause %w", harm)
	}
	for _, b := range all {
		b.capture.point, b.capture.harm = all[0].capture.point, cmp.Or(harm, b.capture.harm)
	}
}

// lastPass has project.TurnLock. It returns the containers that were healthy before it stopped any.
func lastPass(ctx context.Context, o *operation.Operation, all []*backup) (healthy state.Containers, err error) {
	if err := o.CheckCalm(); err != nil { // a trial would take the stop for a failure
		return nil, err
	}
	var places []spec.MountedPlace
	for _, b := range all {
		if err := b.checkAssignment(); err != nil {
			return nil, err
		}
		places = append(places, locate.LocalPlaces(b.capture.data)...)
	}
	began := time.Now()
	var active state.Containers
	failure := o.CarryOut(ctx, nil, func(f *state.Facts) (decide.Plan, error) {
		active = f.Containers.Active()
		return decide.Pause(f, places)
	})
	if operation.IsBusy(failure) {
		return nil, failure
	}
	failAll(all, failure)
	stopped := slices.Compact(slices.Sorted(slices.Values(o.Local.Hold().Services)))
	for _, b := range all {
		b.capture.instant = time.Now()
		b.step(ctx, func(ctx context.Context) error {
			return o.CheckStops(ctx, decide.Writers(active, locate.LocalPlaces(b.capture.data)))
		})
		b.step(ctx, func(ctx context.Context) error {
			finishAll(ctx, b.capture.copies)
			return ctx.Err()
		})
	}
	if err := o.CarryOut(context.WithoutCancel(ctx), nil, decide.Release); err != nil || len(stopped) == 0 {
		return nil, err
	}
	o.Notef("stopped %s for %v", english.WordSeries(stopped, "and"), time.Since(began).Round(10*time.Millisecond))
	return active.Where(func(c *state.Container) bool { return c.Condition == condition.Healthy }), nil
}
