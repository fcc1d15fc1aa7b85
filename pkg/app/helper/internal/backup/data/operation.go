// Package data is a node's side of moves, backups and restores, and runs what timers start. It copies bytes and runs
// restic. Whatever stops or starts a service, or replaces its data, is a plan of package decide. It runs in the helper
// process, and the verbs of package helper call it. Only ServeSource may run on a host that is no node.
package data

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	// releaseTimeout is how long an operation waits for noded to end the hold of an earlier move.
	releaseTimeout = 30 * time.Second
	// jobPatience is how long it waits for the jobs and migrations that use its data.
	jobPatience = 15 * time.Minute
)

// A Node is the host that runs the projects.
type Node struct {
	Root   string
	Docker command.Cli
}

// An operation moves, backs up or restores data of a group. A node runs one operation at a time for each group.
type operation struct {
	Node
	local   project.Local
	notef   func(format string, args ...any)
	unlock  func()
	vacancy *vacancy
	hasTurn atomic.Bool // it has project.TurnLock
}

// host returns a new engine each time, because a turn may have changed the project.
func (n Node) host(l project.Local) *engine.Engine { return engine.New(n.Docker, l) }

// begin waits for other operations, except for a scheduled backup, which gives way. The caller calls end.
func (n Node) begin(ctx context.Context, l project.Local, notef func(string, ...any)) (*operation, error) {
	return n.beginWith(ctx, l, notef, func() (func(), error) { return n.LockData(ctx, l) })
}

// beginScheduled is begin for a scheduled backup.
func (n Node) beginScheduled(ctx context.Context, l project.Local) (*operation, error) {
	return n.beginWith(ctx, l, n.host(l).Warnf, func() (func(), error) { return n.host(l).Lock(ctx, project.DataLock) })
}

func (n Node) beginWith(ctx context.Context, l project.Local, notef func(string, ...any), lock func() (unlock func(), err error)) (*operation, error) {
	if err := os.MkdirAll(l.Path(), 0o700); err != nil {
		return nil, err
	}
	waiting := time.AfterFunc(3*time.Second, func() { notef("waiting for another move, backup or restore of the group") })
	defer waiting.Stop()
	unlock, err := lock()
	if err != nil {
		return nil, err
	}
	o := &operation{Node: n, local: l, notef: notef, unlock: unlock}
	if err := o.takeOver(ctx); err != nil {
		unlock()
		return nil, err
	}
	return o, nil
}

func (o *operation) takeOver(ctx context.Context) error {
	if err := o.cleanUp(ctx); err != nil {
		return fmt.Errorf("cannot finish an interrupted move, backup or restore: %w", err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, releaseTimeout, errors.New("an earlier move has not ended on this node; see 'nodectl nodes'"))
	defer cancel()
	return engine.Await(ctx, func() (bool, error) {
		hold := o.local.Hold()
		return len(hold.Services) == 0, hold.Unreadable
	})
}

// end leaves to noded what it cannot do.
func (o *operation) end(ctx context.Context) {
	defer o.unlock()
	if err := o.cleanUp(context.WithoutCancel(ctx)); err != nil {
		o.host(o.local).Warnf("cannot clean up: %v", err)
	}
}

// CleanUp is the end of an operation whose process has died.
func (n Node) CleanUp(ctx context.Context, name string) error {
	o := &operation{Node: n, local: project.Local{Root: n.Root, Group: name}}
	brief, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	unlock, err := n.host(o.local).Lock(brief, project.DataLock)
	if errors.Is(err, context.DeadlineExceeded) { // another operation has begun, and has cleaned up
		return nil
	}
	if err != nil {
		return err
	}
	defer unlock()
	return o.cleanUp(ctx)
}

// isExclusive is false for an operation that only lists snapshots, and was not begun.
func (o *operation) isExclusive() bool { return o.unlock != nil }

// openJournal must come BEFORE anything that cleanUp has to remove. It adds some directories to that.
func (o *operation) openJournal(staging ...string) error {
	var journal state.Journal
	if err := state.Read(o.local, project.JournalFile, &journal); err != nil {
		return err
	}
	journal.Staging = append(journal.Staging, staging...)
	return o.host(o.local).SetJournal(journal)
}

// stage returns a new directory in another, which lasts until the operation ends.
func (o *operation) stage(parent string) (string, error) {
	dir := filepath.Join(parent, ".corebox-staging-"+rand.Text()[:8])
	if info, err := os.Lstat(parent); err == nil && filepath.Base(parent) == treecopy.LostAndFound && !info.IsDir() { // a service may have replaced it
		return "", fmt.Errorf("%s is no directory; remove it", parent)
	}
	if err := o.openJournal(dir); err != nil {
		return "", err
	}
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return "", err
	}
	return dir, os.Mkdir(dir, 0o700)
}

// cleanUp goes by the stored journal, and may be repeated.
func (o *operation) cleanUp(ctx context.Context) error {
	if !observe.Exists(o.local.Path(project.JournalFile)) {
		return nil
	}
	var journal state.Journal
	if err := state.Read(o.local, project.JournalFile, &journal); err != nil {
		return err
	}
	left, err := o.Docker.Client().ContainerList(ctx, client.ContainerListOptions{All: true, Filters: client.Filters{}.Add("label", operationLabel+"="+o.local.Group)})
	if err != nil {
		return fmt.Errorf("cannot list the containers: %w", err)
	}
	for _, c := range left.Items { // BEFORE a service can reach what they write to
		o.discard(ctx, c.ID)
	}
	record, _ := state.Load(o.local) // no trial goes on without it
	isStaged := slices.ContainsFunc(slices.Collect(maps.Values(record.Restores)), func(r state.Restore) bool { return r.Phase == state.Staged })
	if isStaged || len(journal.Swaps)+len(journal.Stopped) > 0 || observe.Exists(o.local.Path(project.HoldFile)) {
		if err := o.inTurn(ctx, func() error { return o.carryOut(ctx, nil, decide.Unstage) }); err != nil {
			return err
		}
	}
	for _, dir := range journal.Staging {
		if err := removeStaging(dir); err != nil {
			return err
		}
	}
	return os.Remove(o.local.Path(project.JournalFile))
}

// look returns the facts about some services, whether the node runs them or not.
func (o *operation) look(ctx context.Context, parts ...project.Service) (*state.Facts, error) {
	facts, err := o.observe(ctx, parts...)
	if err != nil {
		return nil, err
	}
	return facts, facts.Record.SaveData(o.local) // BEFORE a deleted volume is created again, or a container is removed
}

func (o *operation) observe(ctx context.Context, parts ...project.Service) (*state.Facts, error) {
	r := spec.Request{Purpose: spec.Repair}
	for _, part := range parts {
		r.Services = append(r.Services, spec.Decode(part))
	}
	facts, err := o.host(o.local).Observe(ctx, r)
	if err != nil {
		return nil, err
	}
	if facts.Unreadable != nil {
		return nil, facts.Unreadable
	}
	r.Services = slices.Clone(facts.Services)
	for i, s := range r.Services {
		facts.Services[i] = decide.WithAdopted(r, facts.Record, s)
	}
	return facts, nil
}

// carryOut observes, plans and executes. The caller has project.TurnLock.
func (o *operation) carryOut(ctx context.Context, parts []project.Service, makePlan func(*state.Facts) (decide.Plan, error)) error {
	host := o.host(o.local)
	unlock, err := host.LockSteps(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	facts, err := o.look(ctx, parts...)
	if err != nil {
		return err
	}
	p, err := makePlan(facts)
	if err != nil {
		return err
	}
	return host.Executor(ctx).Run(ctx, facts, p)
}

// errOnTrial makes inTurn wait for the end of the group's trial, which is bounded.
var errOnTrial = errors.New("the group is being changed")

// inTurn does some work with project.TurnLock, and tries again while a job or a migration is in its way.
func (o *operation) inTurn(ctx context.Context, work func() error) error {
	host, began := o.host(o.local), time.Now()
	for attempt := 0; ; attempt++ {
		unlock, err := host.Lock(ctx, project.TurnLock)
		if err != nil {
			return err
		}
		o.hasTurn.Store(true)
		err = work()
		o.hasTurn.Store(false)
		unlock()
		mayWait := isBusy(err) && time.Since(began) < jobPatience || errors.Is(err, errOnTrial)
		if !mayWait || ctx.Err() != nil {
			return err
		}
		if attempt == 0 {
			o.notef("waiting, because %v", err)
		}
		host.Sleep(ctx, 500*time.Millisecond)
	}
}

func isBusy(err error) bool { return errors.As(err, new(decide.BusyError)) }

// obstacle returns why a plan that is due later could not run, so that nothing is copied in vain.
func obstacle(_ decide.Plan, err error) error {
	if isBusy(err) {
		return nil
	}
	return err
}
