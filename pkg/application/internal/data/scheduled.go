package data

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/application/internal/observe"
	"github.com/corebox-os/corebox/pkg/application/internal/plan"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
)

// This file decides whether a job or a backup runs, and records how it has ended.

var errStopped = errors.New("it was stopped")

// A task is a service's job or backup on this node.
type task struct {
	Node
	runs.Task
	local    project.Local
	store    *clientv3.Client
	node     string
	before   runs.Record // its claim
	hasBegun bool        // its work, which cannot be left to another node then
	leftOut  []string    // by its backup
}

func (n Node) withTask(group, name string, use func(*task) error) error {
	root := local.Root(n.Root)
	state, err := root.State()
	if err != nil {
		return err
	}
	store, err := root.Access(local.NodeFile).Dial()
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // every write was acknowledged before
	return use(&task{Node: n, Task: runs.Task{Group: group, Service: name}, local: project.Local{Root: n.Root, Group: group}, store: store, node: state.Node.Name})
}

// service asks a quorum, because a node that was down may have an old copy of data that has moved.
func (t *task) service(ctx context.Context) (project.Service, error) {
	belongs, err := group.Belongs(ctx, t.store, t.Group, t.Service, t.node)
	if err != nil {
		return project.Service{}, err
	}
	a, err := t.local.Assignment()
	if err != nil {
		return project.Service{}, err
	}
	at := slices.IndexFunc(a.Services, func(s project.Assigned) bool { return s.Name == t.Service })
	if !belongs || at < 0 {
		return project.Service{}, plan.ErrNotAssigned
	}
	return t.local.Service(a.Services[at].Part)
}

// RunScheduled is what a timer starts. It waits for the store. A run that fails is recorded there, and is no error.
func (n Node) RunScheduled(ctx context.Context, group, name string) error {
	return n.withTask(group, name, func(t *task) error {
		var tasks project.Tasks
		var isDue bool
		t.persist(ctx, func() (err error) {
			tasks, isDue, err = t.claim(ctx)
			return err
		})
		if !isDue {
			return nil
		}
		run := t.runJob
		if tasks.Backup != nil {
			run = func(ctx context.Context) error { return t.runBackup(ctx, tasks.When()) }
		}
		failure := run(ctx)
		wasCalledOff := ctx.Err() != nil || errors.Is(failure, plan.ErrNotAssigned)
		if wasCalledOff && !t.hasBegun { // as by a move
			t.persist(ctx, func() error {
				return t.Update(context.WithoutCancel(ctx), t.store, t.node, func(r runs.Record) runs.Record { return r.PutBack(t.before) })
			})
			return nil
		}
		if ctx.Err() != nil && failure != nil {
			failure = errStopped
		}
		if failure != nil {
			t.host(t.local).Warnf("the %s of %s has failed: %v", tasks.Kind(), name, failure)
		}
		t.persist(ctx, func() error { return t.record(ctx, failure, func(r *runs.Record) { r.Running = false }) })
		return nil
	})
}

// persist tries at least once, and again until ctx ends.
func (t *task) persist(ctx context.Context, attempt func() error) {
	for err := attempt(); err != nil && ctx.Err() == nil; err = attempt() {
		t.host(t.local).Warnf("%v; trying again", err)
		select {
		case <-ctx.Done():
		case <-time.After(10 * time.Second):
		}
	}
}

func (t *task) claim(ctx context.Context) (tasks project.Tasks, isDue bool, err error) {
	s, err := t.service(ctx)
	tasks = s.Tasks()
	if errors.Is(err, plan.ErrNotAssigned) || err == nil && tasks.When() == "" {
		return tasks, false, nil
	}
	if err != nil {
		return tasks, false, err
	}
	err = t.Update(ctx, t.store, t.node, func(r runs.Record) runs.Record {
		begin := r.Begin
		if tasks.Backup != nil {
			begin = r.BeginBackup
		}
		t.before = r
		r, isDue = begin(tasks.When(), time.Now())
		return r
	})
	return tasks, isDue && err == nil, err
}

func (t *task) record(ctx context.Context, failure error, also func(*runs.Record)) error {
	text := ""
	if failure != nil {
		text = observe.Redact(t.local, failure.Error())
	}
	return t.Update(context.WithoutCancel(ctx), t.store, t.node, func(r runs.Record) runs.Record {
		also(&r)
		if failure == nil {
			r.LeftOut = t.leftOut
		}
		return r.End(text, time.Now())
	})
}

// runBackup ends one that hangs, which would keep every later backup, move and restore of the group waiting.
func (t *task) runBackup(ctx context.Context, schedule string) error {
	deadline := runs.BackupDeadline(schedule, time.Now())
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := t.backUpInTurn(ctx)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("it was stopped, because it had not ended when the backup of %s was due: %w", runs.Format(deadline), err)
	}
	return err
}

func (t *task) backUpInTurn(ctx context.Context) error {
	o, err := t.begin(ctx, t.local, func(format string, args ...any) { t.host(t.local).Warnf(format, args...) })
	if err != nil {
		return err
	}
	defer o.end(ctx)
	return t.backUp(ctx, o, scheduledTag)
}

func (t *task) backUp(ctx context.Context, o *operation, kind string) error {
	s, err := t.service(ctx) // AFTER the wait for a move
	if err != nil {
		return err
	}
	r, err := o.repositoryOf(s)
	if err != nil {
		return err
	}
	if err := t.getImages(ctx, s); err != nil {
		return err
	}
	cluster, err := tagOfCluster(ctx, t.store)
	if err != nil {
		return err
	}
	t.hasBegun = true
	err = r.backUp(ctx, series{cluster, kind}, kind == manualTag || t.before.Succeeded.IsZero())
	t.leftOut = o.leftOut
	return err
}

// getImages brings back those that a prune has removed, because no container had them.
func (t *task) getImages(ctx context.Context, s project.Service) error {
	return group.GetImages(ctx, local.Root(t.Root), t.Group, []project.Service{s})
}

// backUpNow is for an operator. Its result counts as that of the last run, unless the operator has left.
func (n Node) backUpNow(ctx context.Context, o *operation, name string) error {
	return n.withTask(o.local.Group, name, func(t *task) error {
		failure := t.backUp(ctx, o, manualTag)
		if ctx.Err() != nil || errors.Is(failure, plan.ErrNotAssigned) {
			return failure
		}
		return errors.Join(failure, t.record(ctx, failure, func(*runs.Record) {}))
	})
}
