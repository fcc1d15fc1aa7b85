// Package runner makes a node's containers equal to the assignments of its Compose groups. It runs
// in a trial, after a revert, for a repair and at boot, and needs neither noded nor the store.
// Package project defines the term part.
package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/docker/cli/cli/command"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

const (
	pollInterval    = 200 * time.Millisecond
	restorePatience = 20 * time.Second
)

// A Node is the host that runs the projects.
type Node struct {
	Root   string
	Docker command.Cli
}

// A mode says why a project is brought up.
type mode struct {
	// trial runs the services that complete, and makes the failure of a changed service final.
	trial bool
	// boot is repeated until all services have started, which must not repeat those that have completed.
	boot bool
	// patience is how long a service waits for its dependencies outside a trial. Then it starts anyway.
	patience time.Duration
	// repairs limits the run to the services that have findings of these kinds.
	repairs []condition.Kind
}

var errReassigned = errors.New("another revision has taken over")

// Run does a verb for some groups.
func (n Node) Run(ctx context.Context, verb project.Verb, groups []string) project.Verdict {
	var all project.Verdict
	for _, group := range groups {
		l := project.Local{Root: n.Root, Group: group}
		var v project.Verdict
		var err error
		switch verb {
		case project.Check:
			v, err = n.check(ctx, l)
		case project.Try:
			err = n.converge(ctx, l, mode{trial: true})
		case project.Restore:
			err = n.converge(ctx, l, mode{patience: restorePatience})
		case project.Recreate:
			err = n.bringUp(ctx, l, condition.Missing)
		case project.Repair:
			all.Locks, err = n.repair(ctx, l)
		}
		if err != nil {
			v.Problem = err.Error()
		}
		all.Starts += v.Starts
		if v.Problem != "" && !all.Final {
			all.Problem, all.Final = redact(l, v.Problem), v.Final
		}
	}
	return all
}

// Boot starts all projects. One that waits or fails does not hold up the others.
func (n Node) Boot(ctx context.Context) error {
	locals := project.Locals(n.Root)
	failures := make([]error, len(locals))
	var running sync.WaitGroup
	for i, l := range locals {
		running.Go(func() {
			err := n.converge(ctx, l, mode{boot: true, patience: 5 * time.Minute})
			if err != nil && !errors.Is(err, errReassigned) {
				failures[i] = fmt.Errorf("cannot start group %s: %s", l.Group, redact(l, err.Error()))
			}
		})
	}
	running.Wait()
	return errors.Join(failures...)
}

// converge gives up as soon as the assignment changes: whoever changed it comes next.
func (n Node) converge(ctx context.Context, l project.Local, m mode) error {
	a, err := l.Assignment()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	watcher.Go(func() {
		cancel(await(ctx, func() (bool, error) {
			if now, err := l.Assignment(); err == nil && !reflect.DeepEqual(now, a) {
				return false, errReassigned
			}
			return false, nil
		}))
	})
	if err := awaitRelease(ctx, l, a, m); err != nil {
		return err
	}
	unlock, err := lock(ctx, l.Path(project.TurnLock))
	if err != nil {
		return err
	}
	defer unlock()
	if len(a.Services) == 0 {
		return n.takeDown(ctx, l, a.Document)
	}
	r, err := n.open(ctx, l, a, m)
	if err != nil {
		return err
	}
	return r.up(ctx)
}

// await polls until a condition holds or fails, or ctx ends.
func await(ctx context.Context, condition func() (bool, error)) error {
	for {
		done, err := condition()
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

func lock(ctx context.Context, name string) (unlock func(), err error) {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return nil, err
	}
	unlock = func() { _ = file.Close() } // it was not written
	err = await(ctx, func() (bool, error) { return unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil, nil })
	if err != nil {
		unlock()
		return nil, fmt.Errorf("cannot lock %s: %w", name, err)
	}
	return unlock, nil
}

// redact is for a text that may have a container's output. That can have the cluster's secrets,
// and parts or other spellings of a value.
func redact(l project.Local, text string) string {
	return project.Redact(local.Root(l.Root).SecretRedactor().Replace(text), l.Hidden())
}

func (n Node) warnf(l project.Local, format string, args ...any) {
	text := redact(l, fmt.Sprintf(format, args...))
	_, _ = fmt.Fprintf(n.Docker.Err(), "group %s: %s\n", l.Group, strings.TrimSpace(text)) // a lost log must not stop a service
}
