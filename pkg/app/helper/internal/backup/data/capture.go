package data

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

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/pause"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file gets what a snapshot holds. restic sees only data that is complete and at rest, unless the service asks for a live backup.

// startPatience is how long a dump waits for its service to work, as after a boot.
const startPatience = 2 * time.Minute

var errRedeployed = errors.New("the group was changed during the backup")

// A capture is a service's data, ready for restic.
type capture struct {
	assignment project.Assignment // under which it is taken
	revision   int
	point      string
	instant    time.Time // of its pause, or at which its own dump began; zero for live data
	data       []location
	names      []string   // of the places that it has
	remote     []location // on a network file system, and saved only by a dump
	dir        string     // has the output of its dump command
	copies     []*stagedCopy
	stops      bool // the service is stopped for the last pass over them. Otherwise it is paused
	databases
	takesDump bool // of the described server
	hasFiles  bool
	isStatic  bool  // see transfer.Static
	lack      error // why the snapshot is without some data
	mounts    []mount.Mount
	inodes    map[string]uint64 // of the exposed data that restic reads in place, by its path in the snapshot
	bytes     int64
	content   int64 // see transfer.ContentTag
	stored    int64 // see transfer.StoredTag
	harm      error // what no longer works since the pause
}

// awaitCalm returns the assignment at a time when neither a trial nor a migration changes the data.
func (o *operation) awaitCalm(ctx context.Context) (a project.Assignment, err error) {
	err = o.inTurn(ctx, func() error {
		if o.host(o.local).IsOnTrial() {
			return errOnTrial
		}
		facts, err := o.look(ctx)
		if err != nil {
			return err
		}
		if _, err := decide.Pause(facts, nil); err != nil {
			return err
		}
		a, err = o.local.Assignment()
		return err
	})
	return a, err
}

func (b *backup) checkAssignment() error {
	now, err := b.local.Assignment()
	if err == nil && !reflect.DeepEqual(now, b.assignment) {
		return errRedeployed
	}
	return err
}

// gather finds the data, chooses the method, and records the definition.
func (b *backup) gather(ctx context.Context, request transfer.Backup) error {
	facts, err := b.look(ctx, b.service)
	if err != nil {
		return err
	}
	all, err := savedData(facts, *b.Backup)
	if err != nil && len(b.Dump) == 0 {
		return err
	}
	for _, l := range all {
		switch {
		case b.hasRepositoryIn(l):
			return fmt.Errorf("%s has the destination of the backups in it, which a restore would replace; choose another, or give the service \"backup: {exclude: [%s]}\"", l.Name, l.Target)
		case !l.IsRemote:
			b.data = append(b.data, l)
		case len(b.Dump) == 0:
			b.notef("%s is on a network file system, and is left out", l.Name)
			b.leaveOut(l)
		default:
			b.remote = append(b.remote, l)
		}
	}
	b.names = slices.Concat(b.service.SavedData(), savedNames(facts, b.data))
	b.isStatic = len(b.Dump) == 0 && len(all) > 0 && !slices.ContainsFunc(all, func(l location) bool { return !isOfProject(facts, l) })
	b.point, b.stops = newID(), b.IsAtRest()
	if b.IsInherited {
		if err := b.chooseMethod(ctx, facts, request); err != nil {
			return err
		}
	}
	return b.recordDefinition(ctx, facts)
}

// hasRepositoryIn is for the cluster's destination. A deploy has checked a repository of the service's own.
func (b *backup) hasRepositoryIn(l location) bool {
	return b.IsInherited && b.IsInDirectory() && !l.IsRemote && spec.IsBelow(l.place.Path, observe.RealPath(b.Repository))
}

// gatherFiles makes a first copy of the files while the service runs.
func (b *backup) gatherFiles(ctx context.Context, copies *copySet) error {
	if len(b.Dump) > 0 {
		return nil
	}
	if len(b.data) == 0 && !b.IsInherited {
		return errors.New("the service has no data on this node")
	}
	for _, l := range b.data {
		if b.Live && b.skipsIn(l) == nil && !b.needsJournal(ctx, l) {
			b.add(l, l.place.Path)
			continue
		}
		c := copies.of(ctx, b, l)
		b.copies = append(b.copies, c)
		if c.err != nil && !b.mayLack(c) && !b.fallsBackToLive(c) {
			return b.explain(c)
		}
	}
	if b.Live {
		return b.noteInodes()
	}
	return nil
}

// add puts a directory or a file into the snapshot, in the place of some data.
func (b *backup) add(l location, source string) {
	b.mounts = append(b.mounts, bind(source, transfer.FilesPath+stagedName(l.Target), true))
	b.bytes += b.usageOf(source, nil)
	b.content += b.contentOf(l, source)
	b.stored += b.storedIn(l, source)
	b.hasFiles = b.hasFiles || !b.hasServerIn(l) && b.hasContent(source)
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
	for _, c := range b.copies {
		l := b.locationOf(c)
		if c.err == nil && c.view != nil {
			c.view.Show()
		}
		if c.err == nil {
			b.add(l, c.to)
			continue
		}
		if b.fallsBackToLive(c) {
			b.addWithoutJournal(l, c.err)
			continue
		}
		if !b.mayLack(c) || len(lacking) == len(b.data)-1 {
			return b.explain(c)
		}
		lacking = append(lacking, b.explain(c).Error())
		b.leaveOut(l)
	}
	b.data = state.Without(b.data, func(l location) bool { return slices.Contains(b.saved.LeftOut, l.Name) })
	if len(lacking) > 0 {
		b.lack = errors.New(observe.Redact(b.local, "only the rest is saved, because "+strings.Join(lacking, "; ")))
	}
	return nil
}

// leaveOut also notes the name that the service's definition has for the data, by which the status looks it up.
func (b *backup) leaveOut(l location) {
	b.saved.LeftOut = slices.Compact(append(b.saved.LeftOut, l.Name, b.service.DataAt(l.Target)))
}

// locationOf returns the service's own location for a copy that it may share with other services.
func (b *backup) locationOf(c *stagedCopy) location {
	return b.data[slices.IndexFunc(b.data, func(l location) bool { return l.place.Path == c.place.Path })]
}

func (b *backup) copyOf(l location) *stagedCopy {
	return b.copies[slices.IndexFunc(b.copies, func(c *stagedCopy) bool { return c.place.Path == l.place.Path })]
}

// mayLack reports whether the snapshot is saved without a copy that has failed.
func (b *backup) mayLack(c *stagedCopy) bool {
	return b.IsInherited && b.isAlone && isTooLarge(c.err) && c.skips == nil && !b.hasOtherWay(c)
}

// hasOtherWay reports whether a copy that has failed is of a server which a dump or a stop could save.
func (b *backup) hasOtherWay(c *stagedCopy) bool {
	return b.hasServerFiles() && b.hasServerIn(b.locationOf(c)) && (b.canDump() || !errors.Is(c.err, errNoSpace))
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
	case errors.Is(c.err, errNoSpace) && b.IsInherited:
		return fmt.Errorf("%s cannot be copied: %w; free some or, "+choices, l.Name, c.err, "", l.Target)
	case errors.Is(c.err, errNoSpace):
		return fmt.Errorf("%w; a backup first copies the files that change, unless it is live, and can use their own disk only if they are in a directory below its mount point", c.err)
	}
	return c.err
}

func isTooLarge(err error) bool {
	return errors.Is(err, errNoSpace) || errors.Is(err, pause.ErrTooLong)
}

// isEmpty reports whether the snapshot has no file and no table, so that no trial could prove anything.
func (b *backup) isEmpty() bool {
	if b.doubt != "" { // the program may have all its data in memory
		return false
	}
	return len(b.Dump) == 0 && !b.hasFiles && (!b.description.HasDumps() || b.tables() == 0)
}

func (b *backup) dump(ctx context.Context) (err error) {
	if len(b.Dump) == 0 {
		return b.askServers(ctx)
	}
	if err := b.awaitRepository(ctx); err != nil { // a dump may take hours
		return err
	}
	for _, l := range b.data {
		b.bytes += treecopy.Usage(l.place.Path)
	}
	b.dir, err = b.scratch(b.bytes, b.data)
	if err != nil {
		return err
	}
	c, err := b.awaitService(ctx, b.service, startPatience)
	if err != nil {
		b.notef("%v", err)
		return cmp.Or(b.checkAssignment(), errors.New("the service does not run, or is not healthy"))
	}
	file, err := os.OpenFile(filepath.Join(b.dir, transfer.DumpPath), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	b.instant = time.Now()
	err = b.exec(ctx, c.ID, execution{name: "dump", words: b.Dump, stdout: sparingWriter{file, filepath.Dir(b.dir)}})
	b.bytes, _ = file.Seek(0, io.SeekCurrent) // 0 is refused
	if err := cmp.Or(b.checkAssignment(), err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	if b.bytes == 0 {
		return errors.New("the dump command has written nothing to its standard output")
	}
	b.mounts, b.content = append(b.mounts, bind(file.Name(), transfer.DumpPath, true)), b.bytes
	return nil
}

// awaitService returns a container of a service when that is healthy.
func (o *operation) awaitService(ctx context.Context, s project.Service, patience time.Duration) (*state.Container, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return awaitHealth(ctx, o.host(o.local), spec.Decode(s))
}

// finishCopies stops the writers of all the data at once, and only for what they have changed during the first copy.
// So the pause depends neither on the network nor on the repositories.
func (o *operation) finishCopies(ctx context.Context, all []*backup) {
	if len(all) == 0 {
		return
	}
	var running state.Containers
	failAll(all, o.inTurn(ctx, func() (err error) {
		running, err = o.lastPass(ctx, all)
		return err
	}))
	harm := o.bringBack(ctx, running, all[0].assignment)
	for _, b := range all {
		b.point, b.harm = all[0].point, cmp.Or(harm, b.harm)
	}
}

// lastPass has project.TurnLock. It returns the containers that were healthy before it stopped any.
func (o *operation) lastPass(ctx context.Context, all []*backup) (healthy state.Containers, err error) {
	if o.host(o.local).IsOnTrial() { // which would take the stop for a failure
		return nil, errOnTrial
	}
	var places []spec.Place
	for _, b := range all {
		if err := b.checkAssignment(); err != nil {
			return nil, err
		}
		places = append(places, localPlaces(b.data)...)
	}
	began := time.Now()
	var active state.Containers
	failure := o.carryOut(ctx, nil, func(f *state.Facts) (decide.Plan, error) {
		active = f.Containers.Active()
		return decide.Pause(f, places)
	})
	if isBusy(failure) {
		return nil, failure
	}
	failAll(all, failure)
	stopped := slices.Compact(slices.Sorted(slices.Values(o.local.Hold().Services)))
	for _, b := range all {
		b.instant = time.Now()
		b.step(ctx, func(ctx context.Context) error { return o.checkStops(ctx, decide.Writers(active, localPlaces(b.data))) })
		b.step(ctx, func(ctx context.Context) error {
			finishAll(ctx, b.copies)
			return ctx.Err()
		})
	}
	if err := o.carryOut(context.WithoutCancel(ctx), nil, decide.Release); err != nil || len(stopped) == 0 {
		return nil, err
	}
	o.notef("stopped %s for %v", strings.Join(stopped, " and "), time.Since(began).Round(10*time.Millisecond))
	return active.Where(func(c *state.Container) bool { return c.Condition == condition.Healthy }), nil
}

// checkStops fails if any of the given containers was killed, unless SIGKILL is its stop signal.
func (o *operation) checkStops(ctx context.Context, stopped state.Containers) error {
	for _, c := range stopped {
		found, err := o.Docker.Client().ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
		if err != nil {
			return err
		}
		wantsKill := slices.Contains([]string{"9", "KILL", "SIGKILL"}, strings.ToUpper(found.Container.Config.StopSignal))
		if found.Container.State.ExitCode == 128+int(unix.SIGKILL) && !wantsKill {
			return fmt.Errorf("service %s did not exit at its stop signal and was killed, so its files may be half written; raise its stop_grace_period or, if it ignores the signal, set stop_signal to one that it obeys, or give it 'init: true'", c.Service)
		}
	}
	return nil
}

// bringBack waits until what was healthy before a pause is so again. It goes in the order of the dependencies,
// and starts a service that has exited for want of another.
func (o *operation) bringBack(ctx context.Context, healthy state.Containers, before project.Assignment) error {
	for _, assigned := range before.Services {
		s, err := o.local.Part(assigned.Part)
		if err != nil || s.Completes || s.Lock != nil || len(healthy.Of(s.Name)) == 0 { // a turn prunes parts
			continue
		}
		err = o.inTurn(ctx, func() error {
			return o.carryOut(ctx, nil, func(f *state.Facts) (decide.Plan, error) { return decide.Revive(f, healthy.Of(s.Name)) })
		})
		if err == nil {
			_, err = o.awaitService(ctx, s, records.MaxTimeout) // its health check gives up earlier
		}
		if now, _ := o.local.Assignment(); !reflect.DeepEqual(now, before) { // that turn answers for the services
			return nil
		}
		if err != nil {
			return fmt.Errorf("the snapshot is saved, but after the pause %w", err)
		}
	}
	return nil
}
