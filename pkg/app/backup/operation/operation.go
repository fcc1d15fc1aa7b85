// Package operation is what moves, backups and restores on a node have in common: the lock of a group's data, the journal
// of what has to be cleaned up, and containers that belong to no service. Whatever stops or starts a service, or replaces
// its data, is a plan of package decide, which an Operation carries out.
package operation

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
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

// An Operation moves, backs up or restores data of a group. A node runs one operation at a time for each group.
type Operation struct {
	Node    Node
	Local   projectdir.Local
	Notef   func(format string, args ...any)
	unlock  func()
	vacancy *vacancy
	hasTurn atomic.Bool // it has project.TurnLock
}

// Host returns a new engine each time, because a turn may have changed the project.
func (n Node) Host(l projectdir.Local) *engine.Engine { return engine.New(n.Docker, l) }

// Host returns the engine of the operation's project.
func (o *Operation) Host() *engine.Engine { return o.Node.Host(o.Local) }

// Boxd returns the client of the node's container engine.
func (o *Operation) Boxd() client.APIClient { return o.Node.Docker.Client() }

// Begin waits for other operations, except for a scheduled backup, which gives way. The caller calls end.
func (n Node) Begin(ctx context.Context, l projectdir.Local, notef func(string, ...any)) (*Operation, error) {
	return n.beginWith(ctx, l, notef, func() (func(), error) { return n.LockData(ctx, l) })
}

// BeginScheduled is begin for a scheduled backup.
func (n Node) BeginScheduled(ctx context.Context, l projectdir.Local) (*Operation, error) {
	return n.beginWith(ctx, l, n.Host(l).Warnf, func() (func(), error) { return n.Host(l).Lock(ctx, project.DataLock) })
}

func (n Node) beginWith(ctx context.Context, l projectdir.Local, notef func(string, ...any), lock func() (unlock func(), err error)) (*Operation, error) {
	if err := os.MkdirAll(l.Path(), 0o700); err != nil {
		return nil, err
	}
	waiting := time.AfterFunc(3*time.Second, func() { notef("waiting for another move, backup or restore of the group") })
	defer waiting.Stop()
	unlock, err := lock()
	if err != nil {
		return nil, err
	}
	o := &Operation{Node: n, Local: l, Notef: notef, unlock: unlock}
	if err := o.takeOver(ctx); err != nil {
		unlock()
		return nil, err
	}
	return o, nil
}

// BeginAt makes exclusive an operation that belongs to no project, and so has no journal. It takes the file of its lock.
func (o *Operation) BeginAt(ctx context.Context, file string) (unlock func(), err error) {
	o.unlock, err = engine.LockFile(ctx, file)
	if err != nil {
		return nil, err
	}
	if err := o.discardLeftovers(ctx); err != nil {
		o.unlock()
		return nil, err
	}
	return o.unlock, nil
}

// discardLeftovers removes the containers of an operation that has ended.
func (o *Operation) discardLeftovers(ctx context.Context) error {
	left, err := o.Boxd().ContainerList(ctx, client.ContainerListOptions{All: true, Filters: client.Filters{}.Add("label", Label+"="+o.Local.Group)})
	if err != nil {
		return fmt.Errorf("cannot list the containers: %w", err)
	}
	for _, c := range left.Items {
		o.Node.Discard(ctx, c.ID)
	}
	return nil
}

// Quiet returns the same operation without its notes.
func (o *Operation) Quiet() *Operation {
	return &Operation{Node: o.Node, Local: o.Local, Notef: func(string, ...any) {}, unlock: o.unlock, vacancy: o.vacancy}
}

func (o *Operation) takeOver(ctx context.Context) error {
	if err := o.CleanUp(ctx); err != nil {
		return fmt.Errorf("cannot finish an interrupted move, backup or restore: %w", err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, releaseTimeout, errors.New("an earlier move has not ended on this node; see 'nodectl nodes'"))
	defer cancel()
	return engine.Await(ctx, func() (bool, error) {
		hold := o.Local.Hold()
		return len(hold.Services) == 0, hold.Unreadable
	})
}

// End leaves to noded what it cannot do.
func (o *Operation) End(ctx context.Context) {
	defer o.unlock()
	if err := o.CleanUp(context.WithoutCancel(ctx)); err != nil {
		o.Host().Warnf("cannot clean up: %v", err)
	}
}

// CleanUp is the end of an operation whose process has died.
func (n Node) CleanUp(ctx context.Context, name string) error {
	o := &Operation{Node: n, Local: projectdir.Local{Root: n.Root, Group: name}}
	brief, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	unlock, err := n.Host(o.Local).Lock(brief, project.DataLock)
	if errors.Is(err, context.DeadlineExceeded) { // another operation has begun, and has cleaned up
		return nil
	}
	if err != nil {
		return err
	}
	defer unlock()
	return o.CleanUp(ctx)
}

// IsExclusive is false for an operation that only lists snapshots, and was not begun.
func (o *Operation) IsExclusive() bool { return o.unlock != nil }

// OpenJournal must come BEFORE anything that CleanUp has to remove. It adds some directories to that.
func (o *Operation) OpenJournal(staging ...string) error {
	var journal state.OperationJournal
	if err := state.Read(o.Local, project.JournalFile, &journal); err != nil {
		return err
	}
	journal.Staging = append(journal.Staging, staging...)
	return o.Host().SetJournal(journal)
}

// Stage returns a new directory in another, which lasts until the operation ends.
func (o *Operation) Stage(parent string) (string, error) {
	dir := filepath.Join(parent, ".corebox-staging-"+rand.Text()[:8])
	if info, err := os.Lstat(parent); err == nil && filepath.Base(parent) == treecopy.LostAndFound && !info.IsDir() { // a service may have replaced it
		return "", fmt.Errorf("%s is no directory; remove it", parent)
	}
	if err := o.OpenJournal(dir); err != nil {
		return "", err
	}
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return "", err
	}
	return dir, os.Mkdir(dir, 0o700)
}

// CleanUp goes by the stored journal, and may be repeated.
func (o *Operation) CleanUp(ctx context.Context) error {
	if !observe.Exists(o.Local.Path(project.JournalFile)) {
		return nil
	}
	var journal state.OperationJournal
	if err := state.Read(o.Local, project.JournalFile, &journal); err != nil {
		return err
	}
	if err := o.discardLeftovers(ctx); err != nil { // BEFORE a service can reach what they write to
		return err
	}
	record, _ := state.Load(o.Local) // no trial goes on without it
	isStaged := slices.ContainsFunc(slices.Collect(maps.Values(record.Restores)), func(r state.Restore) bool { return r.Phase == state.Staged })
	if isStaged || len(journal.Swaps)+len(journal.Stopped) > 0 || observe.Exists(o.Local.Path(project.HoldFile)) {
		if err := o.InTurn(ctx, func() error { return o.CarryOut(ctx, nil, decide.Unstage) }); err != nil {
			return err
		}
	}
	for _, dir := range journal.Staging {
		if err := RemoveStaging(dir); err != nil {
			return err
		}
	}
	return os.Remove(o.Local.Path(project.JournalFile))
}

// Look returns the facts about some services, whether the node runs them or not.
func (o *Operation) Look(ctx context.Context, definitions ...project.Service) (*state.Facts, error) {
	facts, err := o.Observe(ctx, definitions...)
	if err != nil {
		return nil, err
	}
	return facts, facts.Record.SaveData(o.Local) // BEFORE a deleted volume is created again, or a container is removed
}

func (o *Operation) Observe(ctx context.Context, definitions ...project.Service) (*state.Facts, error) {
	r := spec.Request{Purpose: spec.Repair, Services: lists.Map(definitions, spec.Decode)}
	facts, err := o.Host().Observe(ctx, r)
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

// CarryOut observes, plans and executes. The caller has project.TurnLock.
func (o *Operation) CarryOut(ctx context.Context, definitions []project.Service, makePlan func(*state.Facts) (decide.Plan, error)) error {
	host := o.Host()
	unlock, err := host.LockSteps(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	facts, err := o.Look(ctx, definitions...)
	if err != nil {
		return err
	}
	p, err := makePlan(facts)
	if err != nil {
		return err
	}
	return host.Executor(ctx).Run(ctx, facts, p)
}

// ErrOnTrial makes InTurn wait for the end of the group's trial, which is bounded.
var ErrOnTrial = errors.New("the group is being changed")

// errClosed makes InTurn wait only briefly, because an upgrade that cannot go back stays closed.
var errClosed = errors.New("an upgrade of the group has not ended")

// CheckCalm fails while the data may have writes that will be undone. It is for the work of InTurn.
func (o *Operation) CheckCalm() error {
	switch {
	case o.Host().IsOnTrial():
		return ErrOnTrial
	case entrance.IsClosed(o.Local):
		return errClosed
	}
	return nil
}

// InTurn does some work with project.TurnLock, and tries again while a job or a migration is in its way.
func (o *Operation) InTurn(ctx context.Context, work func() error) error {
	host, began := o.Host(), time.Now()
	for attempt := 0; ; attempt++ {
		unlock, err := host.Lock(ctx, project.TurnLock)
		if err != nil {
			return err
		}
		o.hasTurn.Store(true)
		err = work()
		o.hasTurn.Store(false)
		unlock()
		awaitsJob := IsBusy(err) && time.Since(began) < jobPatience
		awaitsOpening := errors.Is(err, errClosed) && time.Since(began) < releaseTimeout
		mayWait := awaitsJob || awaitsOpening || errors.Is(err, ErrOnTrial)
		if !mayWait || ctx.Err() != nil {
			return err
		}
		if attempt == 0 {
			o.Notef("waiting, because %v", err)
		}
		host.Sleep(ctx, 500*time.Millisecond)
	}
}

func IsBusy(err error) bool { return errors.As(err, new(decide.BusyError)) }

// Obstacle returns why a plan that is due later could not run, so that nothing is copied in vain.
func Obstacle(_ decide.Plan, err error) error {
	if IsBusy(err) {
		return nil
	}
	return err
}

func NewID() string { return strings.ToLower(rand.Text()[:8]) }

var ErrStopped = errors.New("it was stopped")

func TimedOut(timeout time.Duration) error {
	return fmt.Errorf("%w at its timeout of %v", ErrStopped, timeout)
}

// RedactOf also knows the values of services that the node does not have.
func RedactOf(l projectdir.Local, services []project.Service, text string) string {
	return observe.Redact(l, project.Redact(text, project.HiddenOf(l.Group, services...)))
}

// OrCause replaces an error that only follows from the end of a context.
func OrCause(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	return cmp.Or(context.Cause(ctx), err)
}
