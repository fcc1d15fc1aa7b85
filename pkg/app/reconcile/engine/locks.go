package engine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const pollInterval = 100 * time.Millisecond

// Await polls until a condition holds or fails, or ctx ends.
func Await(ctx context.Context, holds func() (bool, error)) error {
	for {
		done, err := holds()
		if ctx.Err() != nil && !done {
			return context.Cause(ctx)
		}
		if done || err != nil {
			return err
		}
		if !clock.Sleep(ctx, pollInterval) {
			return context.Cause(ctx)
		}
	}
}

// Lock takes project.TurnLock or project.DataLock.
func (e *Engine) Lock(ctx context.Context, name string) (unlock func(), err error) {
	return e.LockWhen(ctx, name, func() bool { return true })
}

// LockWhen takes a lock at a time when a condition holds.
func (e *Engine) LockWhen(ctx context.Context, name string, holds func() bool) (unlock func(), err error) {
	file, err := lock(ctx, e.Local.Path(name), holds)
	if err != nil {
		return nil, err
	}
	return func() { _ = file.Close() }, nil // it was not written
}

// LockFile takes a lock that is no project's.
func LockFile(ctx context.Context, name string) (unlock func(), err error) {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return nil, err
	}
	file, err := lock(ctx, name, func() bool { return true })
	if err != nil {
		return nil, err
	}
	return func() { _ = file.Close() }, nil // it was not written
}

// LockSteps keeps a restart apart from whatever else looks at the containers and then changes or judges them. Take it AFTER
// project.TurnLock. Sleep gives it up for as long as it lasts, so a restart need not wait for a trial that is stuck.
func (e *Engine) LockSteps(ctx context.Context) (unlock func(), err error) {
	dir := filepath.Join(e.Local.Root, project.RunDir, "steps") // where a full disk does not matter
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	e.steps, err = lock(ctx, filepath.Join(dir, e.Local.Group), func() bool { return true })
	if err != nil {
		return nil, err
	}
	return func() {
		_ = e.steps.Close() // it was not written
		e.steps = nil
	}, nil
}

func (e *Engine) Sleep(ctx context.Context, d time.Duration) {
	if e.steps != nil {
		e.flockSteps(unix.LOCK_UN)
		defer e.flockSteps(unix.LOCK_EX)
	}
	clock.Sleep(ctx, d)
}

func (e *Engine) flockSteps(how int) {
	if err := unix.Flock(int(e.steps.Fd()), how); err != nil { // Go's signal handlers have the call restarted
		e.Warnf("cannot lock %s: %v", e.steps.Name(), err)
	}
}

func lock(ctx context.Context, name string, holds func() bool) (*os.File, error) {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return nil, err
	}
	err = Await(ctx, func() (bool, error) {
		if unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
			return false, nil
		}
		if holds() {
			return true, nil
		}
		return false, unix.Flock(int(file.Fd()), unix.LOCK_UN)
	})
	if err != nil {
		_ = file.Close() // it was not written
		return nil, fmt.Errorf("cannot lock %s: %w", name, err)
	}
	return file, nil
}

func (e *Engine) Fence(ctx context.Context, service string) (lift func(), err error) {
	return e.Lock(ctx, "lock."+service)
}

// IsOnTrial reports whether the project's assignment may still be reverted.
func (e *Engine) IsOnTrial() bool {
	return slices.Contains(projectdir.GroupsOnTrial(e.Local.Root), e.Local.Group)
}
