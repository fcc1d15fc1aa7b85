// Package schedule claims and records the runs of a service's job or backup, has backups take turns, and runs jobs.
package schedule

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/app/supply"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides whether a job or a backup runs, and records how it has ended.

// A Task is a service's job or backup on this node.
type Task struct {
	Node operation.Node
	runs.Task
	Local    projectdir.Local
	Store    *clientv3.Client
	NodeName string
	before   runs.Record // its claim
	HasBegun bool        // its work, which cannot be left to another node then
	IsHourly bool        // see runs.WhyDaily
	// GiveWay ends a scheduled backup. It is nil for a backup that somebody waits for.
	GiveWay context.CancelCauseFunc
}

func WithTask(n operation.Node, group, name string, use func(*Task) error) error {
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
	return use(&Task{Node: n, Task: runs.Task{Group: group, Service: name}, Local: projectdir.Local{Root: n.Root, Group: group}, Store: store, NodeName: state.Node.Name})
}

// Host returns the engine of the task's project.
func (t *Task) Host() *engine.Engine { return t.Node.Host(t.Local) }

// Definition asks a quorum, because a node that was down may have an old copy of data that has moved.
func (t *Task) Definition(ctx context.Context) (project.Service, error) {
	belongs, err := records.Belongs(ctx, t.Store, t.Group, t.Service, t.NodeName)
	if err != nil {
		return project.Service{}, err
	}
	a, err := t.Local.Assignment()
	if err != nil {
		return project.Service{}, err
	}
	at := slices.IndexFunc(a.Services, func(s project.Assigned) bool { return s.Name == t.Service })
	if !belongs || at < 0 {
		return project.Service{}, decide.ErrNotAssigned
	}
	return t.Local.Service(a.Services[at].DefinitionID)
}

// DefinitionWithBackups is service with the backups that it inherits. Inherited backups lack their credentials.
func (t *Task) DefinitionWithBackups(ctx context.Context) (project.Service, error) {
	s, err := t.Definition(ctx)
	if err != nil || !s.MayHaveData() || s.Tasks().Backup != nil {
		return s, err
	}
	setting, _, err := runs.ReadSetting(ctx, t.Store)
	if err != nil {
		return s, err
	}
	a, err := t.Local.Assignment()
	for _, other := range project.Inherit(t.Group, t.Local.Definitions(a), setting, s.Name) {
		if other.Name == s.Name {
			s.Inherited = other.Inherited
		}
	}
	t.Task = runs.BackupOf(t.Group, s)
	return s, err
}

// Run is what a timer starts. It waits for the store. A run that fails is recorded there, and is no error.
// It leaves the backups of the group to a function.
func Run(ctx context.Context, n operation.Node, group, name string, runBackups func(context.Context, *Task) error) error {
	if rehearsal.IsOn(n.Root) {
		return nil
	}
	return WithTask(n, group, name, func(t *Task) error {
		var tasks project.Tasks
		t.persist(ctx, func() (err error) {
			tasks, err = t.tasks(ctx)
			return err
		})
		switch {
		case tasks.Backup != nil:
			return runBackups(ctx, t)
		case tasks.Job != nil && t.Claim(ctx, tasks):
			t.Conclude(ctx, t.runJob(ctx, os.Stdout, t.Host().Warnf), func(*runs.Record) {})
		}
		return nil
	})
}

// tasks returns the zero value for a service that has left.
func (t *Task) tasks(ctx context.Context) (project.Tasks, error) {
	s, err := t.Definition(ctx)
	if errors.Is(err, decide.ErrNotAssigned) {
		return project.Tasks{}, nil
	}
	return s.Tasks(), err
}

// Of returns the task of another service.
func (t *Task) Of(name string) *Task {
	return &Task{Node: t.Node, Task: runs.Task{Group: t.Group, Service: name}, Local: t.Local, Store: t.Store, NodeName: t.NodeName}
}

// Conclude records the end of a run that was claimed.
func (t *Task) Conclude(ctx context.Context, failure error, also func(*runs.Record)) {
	wasCalledOff := ctx.Err() != nil || errors.Is(failure, decide.ErrNotAssigned)
	if operation.HasGivenWay(failure) || wasCalledOff && !t.HasBegun { // as by a move
		t.persist(ctx, func() error {
			return t.Update(context.WithoutCancel(ctx), t.Store, t.NodeName, func(r runs.Record) runs.Record {
				if operation.HasGivenWay(failure) {
					r.GaveWay = time.Now()
				}
				return r.PutBack(t.before)
			})
		})
		return
	}
	if ctx.Err() != nil && failure != nil {
		failure = operation.ErrStopped
	}
	if failure != nil {
		t.Host().Warnf("the scheduled run for %s has failed: %v", t.Service, failure)
	}
	t.persist(ctx, func() error {
		return t.Record(ctx, failure, func(r *runs.Record) {
			also(r)
			r.Running = false
		})
	})
}

// persist tries at least once, and again until ctx ends.
func (t *Task) persist(ctx context.Context, attempt func() error) {
	for err := attempt(); err != nil && ctx.Err() == nil; err = attempt() {
		t.Host().Warnf("%v; trying again", err)
		clock.Sleep(ctx, 10*time.Second)
	}
}

func (t *Task) Claim(ctx context.Context, tasks project.Tasks) (isDue bool) {
	t.persist(ctx, func() error {
		err := t.Update(ctx, t.Store, t.NodeName, func(r runs.Record) runs.Record {
			begin := r.Begin
			if tasks.Backup != nil {
				begin = r.Paced(t.IsHourly).BeginBackup
			}
			t.before = r
			r, isDue = begin(tasks.When(), time.Now())
			return r
		})
		isDue = isDue && err == nil
		return err
	})
	return isDue
}

func (t *Task) Record(ctx context.Context, failure error, also func(*runs.Record)) error {
	text := ""
	if failure != nil {
		text = observe.Redact(t.Local, failure.Error())
	}
	return t.Update(context.WithoutCancel(ctx), t.Store, t.NodeName, func(r runs.Record) runs.Record {
		also(&r)
		r.Code = errcode.Of(failure)
		return r.End(text, time.Now())
	})
}

// RecordStall is for a run that nobody watches. It outlasts ctx, which covers only one step.
func (t *Task) RecordStall(ctx context.Context, cause string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	err := t.Update(ctx, t.Store, t.NodeName, func(r runs.Record) runs.Record {
		r.Stall = observe.Redact(t.Local, cause)
		return r
	})
	if err != nil {
		t.Host().Warnf("cannot record the state of the backup of %s: %v", t.Service, err)
	}
}

// getImages brings back the images that a prune has removed, because no container had them.
func (t *Task) getImages(ctx context.Context, s project.Service) error {
	return supply.GetImages(ctx, local.Root(t.Node.Root), t.Group, []project.Service{s})
}
