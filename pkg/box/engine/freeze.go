package engine

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/freezer"
	group "github.com/corebox-os/corebox/pkg/model/project"
)

// freezeState is a container's part in freezes. It is not stored, because adopt thaws what a killed
// engine has left frozen. It is under the container's mu.
type freezeState struct {
	isHeld  bool // a freeze has the container's work
	callers int  // of keepThawed, for which a freeze waits

	// active counts the freezes of this container and of the others of its group. ended is when the last has ended.
	active int
	ended  time.Time
}

// Freeze stops the processes of containers until ctx ends, and at most for freezer.Longest. It changes
// no status and sends no event. It reports the stages of package freezer, and report must not block.
// Until the last report has returned, nothing starts, stops, unpauses or enters any of the containers.
func (e *Engine) Freeze(ctx context.Context, containers []*Container, report func(freezer.Report)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.ctx, cancel)()
	done := make(chan struct{})
	defer close(done)
	e.tasks.Go(func() { <-done }) // Close waits for the thaw

	release, err := holdAll(ctx, containers)
	if err == nil {
		defer release()
		defer e.noteFreeze(containers)()
		err = e.freezeHeld(ctx, containers, report)
	}
	last := freezer.Report{Stage: freezer.Thawed}
	if err != nil {
		last.Error = err.Error()
	}
	report(last)
}

func (e *Engine) freezeHeld(ctx context.Context, containers []*Container, report func(freezer.Report)) error {
	var files []freezer.File
	for _, c := range containers {
		r := c.Record()
		if r.Status != container.StateRunning {
			continue
		}
		file, err := e.runtime.Freezer(r.ID)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		files = append(files, file)
	}
	ctx, cancel := context.WithTimeout(ctx, freezer.Longest)
	defer cancel()
	report(freezer.Report{Stage: freezer.Freezing, Files: files})
	err := freezer.Freeze(ctx, files)
	if err == nil {
		report(freezer.Report{Stage: freezer.Frozen})
		<-ctx.Done()
	}
	return errors.Join(err, freezer.Thaw(files))
}

// holdAll takes the work of distinct containers, and waits for the callers of keepThawed.
func holdAll(ctx context.Context, containers []*Container) (release func(), err error) {
	for !tryLockAll(containers) {
		if !clock.Sleep(ctx, 20*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
	for _, c := range containers {
		c.changeFreeze(func(f *freezeState) { f.isHeld = true })
	}
	release = func() {
		for _, c := range containers {
			c.changeFreeze(func(f *freezeState) { f.isHeld = false })
			c.work.Unlock()
		}
	}
	ctx, cancel := context.WithTimeout(ctx, freezer.Longest) // an exec that hangs must not block a stop for ever
	defer cancel()
	for _, c := range containers {
		if !c.awaitCallers(ctx) {
			release()
			return nil, errors.New("an exec or a kill of container " + c.Record().Name + " is still under way")
		}
	}
	return release, nil
}

// tryLockAll takes the work of all containers or of none, so that it cannot be part of a deadlock.
func tryLockAll(containers []*Container) bool {
	for i, c := range containers {
		if c.work.TryLock() {
			continue
		}
		for _, locked := range containers[:i] {
			locked.work.Unlock()
		}
		return false
	}
	return true
}

func (c *Container) changeFreeze(change func(*freezeState)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.freeze)
	c.tell()
}

// awaitCallers reports whether the callers of keepThawed have finished before ctx.
func (c *Container) awaitCallers(ctx context.Context) bool {
	return c.await(ctx, func() bool { return c.freeze.callers == 0 })
}

// keepThawed waits for the end of a freeze, and delays the next until allow is called, once or more.
// It is for operations that do not take the container's work.
func (c *Container) keepThawed() (allow func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.freeze.isHeld {
		changed := c.changed
		c.mu.Unlock()
		<-changed
		c.mu.Lock()
	}
	c.freeze.callers++
	return sync.OnceFunc(func() { c.changeFreeze(func(f *freezeState) { f.callers-- }) })
}

// noteFreeze makes LastFreeze return the current time until end is called. That includes the other
// containers of the same groups, because their health checks may need a frozen one.
func (e *Engine) noteFreeze(containers []*Container) (end func()) {
	groups := map[string]bool{}
	for _, c := range containers {
		groups[c.Record().Config.Labels[group.GroupLabel]] = true
	}
	delete(groups, "")
	affected := slices.DeleteFunc(e.List(), func(c *Container) bool {
		return !slices.Contains(containers, c) && !groups[c.Record().Config.Labels[group.GroupLabel]]
	})
	for _, c := range affected {
		c.changeFreeze(func(f *freezeState) { f.active++ })
	}
	return func() {
		for _, c := range affected {
			c.changeFreeze(func(f *freezeState) { f.active, f.ended = f.active-1, time.Now() })
		}
	}
}

// LastFreeze returns the latest time at which the container, or another of its group, was in a freeze.
// That is now during a freeze, and zero before the first. A check that began no later proves no failure.
func (c *Container) LastFreeze() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.freeze.active > 0 {
		return time.Now()
	}
	return c.freeze.ended
}

func (c *Container) frozenSince(then time.Time) bool { return !c.LastFreeze().Before(then) }
