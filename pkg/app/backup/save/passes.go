package save

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/pause"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file copies data in passes while its services run, and ends with a pass for which they are paused.

const (
	// shortPass is the duration of a pass that a pause can well afford.
	shortPass = 500 * time.Millisecond
	// maxPasses is how many may come between the first and the last.
	maxPasses = 3
)

// A stagedCopy is the frozen view of one volume or directory, or else a whole copy of it.
type stagedCopy struct {
	locate.Location
	staging.LocalCopy // only its path is set if there is a view
	view              *frozen.View
	choice            frozen.Choice
	scanTime          time.Duration                      // of the view's first scan, until the first pass has used that
	dir               string                             // which has the copy, or the view's copies
	skips             func(name string, isDir bool) bool // what a dump stands for
	stops             bool                               // see capture
	servers           []*database.Server                 // that take part in it
	base              *baseBackup                        // while one of the servers has a base backup under way
	observer          observe.Observer
	lastPass          time.Duration
	isFinished        bool
	err               error // after which it is of no use
}

// A copySet has the copies for some backups. Services that write to the same data share one copy.
type copySet struct{ all []*stagedCopy }

// of returns a copy that has had its first pass, or has failed.
func (s *copySet) of(ctx context.Context, b *backup, l locate.Location) *stagedCopy {
	c := &stagedCopy{Location: l, skips: b.skipsIn(l), stops: b.capture.stops, servers: b.serversIn(l), observer: b.op.Host().Observer}
	for _, other := range s.all {
		if c.isPlain() && other.isPlain() && other.Place.Path == l.Place.Path && other.stops == c.stops {
			return other
		}
	}
	s.all = append(s.all, c)
	c.err = c.beginView(ctx, b)
	if c.err == nil && c.view == nil {
		c.err = c.beginWhole(b)
	}
	c.firstPass(ctx)
	if c.err != nil {
		c.remove()
	}
	return c
}

func (c *stagedCopy) beginWhole(b *backup) (err error) {
	bytes := treecopy.UsageWithout(c.Place.Path, c.skips)
	c.dir, err = b.op.Scratch(bytes, []locate.Location{c.Location})
	if err != nil {
		return err
	}
	c.LocalCopy = staging.LocalCopy{Source: treecopy.NewSource(c.Place.Path), To: filepath.Join(c.dir, "copy")}
	c.LeaveOut(c.skips)
	return diskspace.Require(map[string]int64{c.dir: bytes})
}

// A selector chooses the entries that the following passes visit.
type selector interface {
	LeaveOut(skips func(name string, isDir bool) bool)
	Keep(keeps func(name string, isDir bool) bool)
}

func (c *stagedCopy) selector() selector {
	if c.view != nil {
		return c.view
	}
	return c.Source
}

// isPlain reports whether the copy has all the files, and no server takes part in it.
func (c *stagedCopy) isPlain() bool { return c.skips == nil && len(c.servers) == 0 }

func (c *stagedCopy) advance(ctx context.Context, isLast bool) {
	if c.err != nil || c.isFinished {
		return
	}
	began := time.Now()
	c.err = diskspace.WhileItLasts(ctx, []string{c.dir}, func(ctx context.Context) error {
		if c.view != nil {
			return c.passOverView(ctx, isLast)
		}
		return c.Pass(ctx, isLast, treecopy.Apply)
	})
	if c.err == nil && isLast {
		c.err = c.foldJournals(ctx)
	}
	if ctx.Err() != nil { // a pause may have ended before it did
		c.err = context.Cause(ctx)
	}
	c.lastPass, c.scanTime, c.isFinished = time.Since(began)+c.scanTime, 0, isLast
}

func finishAll(ctx context.Context, copies []*stagedCopy) {
	for _, c := range copies {
		c.advance(ctx, true)
	}
}

func (c *stagedCopy) remove() {
	c.closeBase()
	if c.view != nil {
		c.view.Close()
	}
	if c.dir != "" {
		_ = os.RemoveAll(c.dir) // for the space; the end of the operation reports it
	}
}

// removeUnused takes the backups that are still to be uploaded.
func (s *copySet) removeUnused(rest []*backup) {
	for _, c := range s.all {
		if c.err != nil || !slices.ContainsFunc(rest, func(b *backup) bool { return b.failure == nil && slices.Contains(b.capture.copies, c) }) {
			c.remove()
		}
	}
}

// catchUp repeats the passes for as long as they get much shorter.
func catchUp(ctx context.Context, copies []*stagedCopy) {
	total := func() (sum time.Duration) {
		for _, c := range copies {
			sum += c.lastPass
		}
		return sum
	}
	for range maxPasses {
		before := total()
		if before < shortPass {
			return
		}
		for _, c := range copies {
			c.advance(ctx, false)
		}
		if total() > before*3/4 {
			return
		}
	}
}

// finishUnderPause pauses the writers of all the data at once. The quickest copies come first, so that a copy which the
// pause is too short for costs no other copy.
func finishUnderPause(ctx context.Context, o *operation.Operation, all []*backup) {
	var copies []*stagedCopy
	point := operation.NewID()
	for _, b := range all {
		if !b.db.isOnlyDump && len(b.db.savers()) == 0 { // whose data is of an earlier moment
			b.capture.point = point
		}
		for _, c := range b.capture.copies {
			if c.err == nil && !slices.Contains(copies, c) {
				copies = append(copies, c)
			}
		}
	}
	catchUp(ctx, copies)
	for _, c := range copies {
		if c.lastPass > 3*pause.Limit { // it has no chance
			c.err = cmp.Or(c.err, pause.ErrTooLong)
		}
	}
	copies = slices.DeleteFunc(copies, func(c *stagedCopy) bool { return c.err != nil })
	slices.SortFunc(copies, func(a, b *stagedCopy) int { return cmp.Compare(a.lastPass, b.lastPass) })
	if len(copies) > 0 {
		failAll(all, o.InTurn(ctx, func() error { return pauseFor(ctx, o, all, copies) }))
	}
	for _, c := range copies {
		c.completeBase()
	}
}

// pauseFor has project.TurnLock. It also pauses a job, and a container of another project that writes to the data.
func pauseFor(ctx context.Context, o *operation.Operation, all []*backup, copies []*stagedCopy) error {
	if err := o.CheckCalm(); err != nil { // the images of a trial may be migrating the data
		return err
	}
	for _, b := range all {
		if err := b.checkAssignment(); err != nil {
			return err
		}
	}
	facts, err := o.Look(ctx)
	if err != nil {
		return err
	}
	places := lists.Map(copies, func(c *stagedCopy) spec.MountedPlace { return c.Place })
	var ids, names []string
	for _, c := range decide.Writers(slices.Concat(facts.Containers, facts.Others).Active(), places) {
		name := c.Name
		if c.Group == o.Local.Group {
			name = c.Service
		}
		ids, names = append(ids, c.ID), append(names, name)
	}
	hasBegun := false
	var took time.Duration
	err = underLocks(ctx, copies, func(ctx context.Context) (err error) {
		took, err = pause.During(ctx, o.Boxd(), ids, func(ctx context.Context) error {
			hasBegun = true
			for _, b := range all {
				b.capture.instant = time.Now()
			}
			finishAll(ctx, copies)
			return nil
		})
		return err
	})
	if len(ids) > 0 && hasBegun {
		o.Notef("paused %s for %v", english.WordSeries(slices.Compact(slices.Sorted(slices.Values(names))), "and"), max(took.Round(time.Millisecond), time.Millisecond))
	}
	if hasBegun && errors.Is(err, pause.ErrTooLong) { // each copy knows whether it was in time
		return nil
	}
	return err
}
