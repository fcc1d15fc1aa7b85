package engine

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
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
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollInterval):
		}
	}
}

// Lock takes project.TurnLock or project.DataLock.
func (e *Engine) Lock(ctx context.Context, name string) (unlock func(), err error) {
	return e.LockWhen(ctx, name, func() bool { return true })
}

// LockWhen takes a lock at a time when a condition holds.
func (e *Engine) LockWhen(ctx context.Context, name string, holds func() bool) (unlock func(), err error) {
	file, err := os.OpenFile(e.Local.Path(name), os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return nil, err
	}
	unlock = func() { _ = file.Close() } // it was not written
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
		unlock()
		return nil, fmt.Errorf("cannot lock %s: %w", file.Name(), err)
	}
	return unlock, nil
}

func (e *Engine) Fence(ctx context.Context, service string) (lift func(), err error) {
	return e.Lock(ctx, "lock."+service)
}

// IsOnTrial reports whether the project's assignment may still be reverted.
func (e *Engine) IsOnTrial() bool {
	return slices.Contains(project.GroupsOnTrial(e.Local.Root), e.Local.Group)
}
