package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/app/supply"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/rehearsal"
)

// This file decides whether a job or a backup runs, and records how it has ended.

var errStopped = errors.New("it was stopped")

func timedOut(timeout time.Duration) error {
	return fmt.Errorf("%w at its timeout of %v", errStopped, timeout)
}

// scheduleLock is locked from the claim of a group's backups to their record. Take it BEFORE project.DataLock.
const scheduleLock = "schedule.lock"

// stopPatience is how long a backup that was stopped may take to end, beyond the grace periods of its services.
const stopPatience = 5 * time.Minute

// A task is a service's job or backup on this node.
type task struct {
	Node
	runs.Task
	local    project.Local
	store    *clientv3.Client
	node     string
	before   runs.Record // its claim
	hasBegun bool        // its work, which cannot be left to another node then
	isHourly bool        // see runs.WhyDaily
	// giveWay ends a scheduled backup. It is nil for a backup that somebody waits for.
	giveWay context.CancelCauseFunc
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
	belongs, err := records.Belongs(ctx, t.store, t.Group, t.Service, t.node)
	if err != nil {
		return project.Service{}, err
	}
	a, err := t.local.Assignment()
	if err != nil {
		return project.Service{}, err
	}
	at := slices.IndexFunc(a.Services, func(s project.Assigned) bool { return s.Name == t.Service })
	if !belongs || at < 0 {
		return project.Service{}, decide.ErrNotAssigned
	}
	return t.local.Service(a.Services[at].Part)
}

// savedService is service with the backups that it inherits. Inherited backups lack their credentials.
func (t *task) savedService(ctx context.Context) (project.Service, error) {
	s, err := t.service(ctx)
	if err != nil || !s.MayHaveData() || s.Tasks().Backup != nil {
		return s, err
	}
	setting, _, err := runs.ReadSetting(ctx, t.store)
	if err != nil {
		return s, err
	}
	a, err := t.local.Assignment()
	for _, other := range project.Inherit(t.Group, t.local.Definitions(a), setting, s.Name) {
		if other.Name == s.Name {
			s.Inherited = other.Inherited
		}
	}
	t.Task = runs.BackupOf(t.Group, s)
	return s, err
}

// RunBackups is what noded starts in the place of a timer.
func (n Node) RunBackups(ctx context.Context, group string) error {
	return n.withTask(group, "", func(t *task) error { return t.runBackups(ctx) })
}

// RunScheduled is what a timer starts. It waits for the store. A run that fails is recorded there, and is no error.
func (n Node) RunScheduled(ctx context.Context, group, name string) error {
	if rehearsal.IsOn(n.Root) {
		return nil
	}
	return n.withTask(group, name, func(t *task) error {
		var tasks project.Tasks
		t.persist(ctx, func() (err error) {
			tasks, err = t.tasks(ctx)
			return err
		})
		switch {
		case tasks.Backup != nil:
			return t.runBackups(ctx)
		case tasks.Job != nil && t.claim(ctx, tasks):
			t.conclude(ctx, t.runJob(ctx, os.Stdout, t.host(t.local).Warnf), func(*runs.Record) {})
		}
		return nil
	})
}

// tasks returns the zero value for a service that has left.
func (t *task) tasks(ctx context.Context) (project.Tasks, error) {
	s, err := t.service(ctx)
	if errors.Is(err, decide.ErrNotAssigned) {
		return project.Tasks{}, nil
	}
	return s.Tasks(), err
}

// of returns the task of another service.
func (t *task) of(name string) *task {
	return &task{Node: t.Node, Task: runs.Task{Group: t.Group, Service: name}, local: t.local, store: t.store, node: t.node}
}

// conclude records the end of a run that was claimed.
func (t *task) conclude(ctx context.Context, failure error, also func(*runs.Record)) {
	wasCalledOff := ctx.Err() != nil || errors.Is(failure, decide.ErrNotAssigned)
	if hasGivenWay(failure) || wasCalledOff && !t.hasBegun { // as by a move
		t.persist(ctx, func() error {
			return t.Update(context.WithoutCancel(ctx), t.store, t.node, func(r runs.Record) runs.Record {
				if hasGivenWay(failure) {
					r.GaveWay = time.Now()
				}
				return r.PutBack(t.before)
			})
		})
		return
	}
	if ctx.Err() != nil && failure != nil {
		failure = errStopped
	}
	if failure != nil {
		t.host(t.local).Warnf("the scheduled run for %s has failed: %v", t.Service, failure)
	}
	t.persist(ctx, func() error {
		return t.record(ctx, failure, func(r *runs.Record) {
			also(r)
			r.Running = false
		})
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

func (t *task) claim(ctx context.Context, tasks project.Tasks) (isDue bool) {
	t.persist(ctx, func() error {
		err := t.Update(ctx, t.store, t.node, func(r runs.Record) runs.Record {
			begin := r.Begin
			if tasks.Backup != nil {
				begin = r.Paced(t.isHourly).BeginBackup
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

func (t *task) record(ctx context.Context, failure error, also func(*runs.Record)) error {
	text := ""
	if failure != nil {
		text = observe.Redact(t.local, failure.Error())
	}
	return t.Update(context.WithoutCancel(ctx), t.store, t.node, func(r runs.Record) runs.Record {
		also(&r)
		return r.End(text, time.Now())
	})
}

// recordStall is for a run that nobody watches. It outlasts ctx, which covers only one step.
func (t *task) recordStall(ctx context.Context, cause string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	err := t.Update(ctx, t.store, t.node, func(r runs.Record) runs.Record {
		r.Stall = observe.Redact(t.local, cause)
		return r
	})
	if err != nil {
		t.host(t.local).Warnf("cannot record the state of the backup of %s: %v", t.Service, err)
	}
}

// runBackups runs ALL the group's backups that are due on the node, so that they have their services at one point.
func (t *task) runBackups(ctx context.Context) error {
	unlock, err := t.host(t.local).Lock(ctx, scheduleLock)
	if err != nil {
		return err
	}
	defer unlock()
	for {
		a, err := t.local.Assignment()
		if err != nil {
			return err
		}
		if isDone := t.runDue(ctx, a); isDone {
			return nil
		}
		if err := t.awaitRepeat(ctx); err != nil {
			return err
		}
	}
}

// runDue returns false if some backups have given way, and are due again.
func (t *task) runDue(ctx context.Context, a project.Assignment) (isDone bool) {
	due, isInherited := t.claimDue(ctx, a)
	if len(due) == 0 {
		return true
	}
	if isInherited {
		defer t.awaitOtherGroups(ctx)()
	}
	isDone = true
	for _, b := range t.backUpInTime(ctx, due) {
		if errors.Is(b.failure, errRedeployed) {
			b.failure = gaveWay("a deploy")
		}
		if hasGivenWay(b.failure) {
			t.host(t.local).Warnf("the backup of %s will be repeated, because %v", b.task.Service, b.failure)
			isDone = false
		}
		b.task.conclude(ctx, b.failure, b.noteWithCost)
	}
	return isDone || ctx.Err() != nil
}

// claimDue also reports whether any of the backups is the cluster's.
func (t *task) claimDue(ctx context.Context, a project.Assignment) (due []*backup, isInherited bool) {
	var others []*task
	var services []project.Service
	for _, assigned := range a.Services {
		other := t.of(assigned.Name)
		s, _ := other.savedService(ctx) // its own timer tries again
		others, services = append(others, other), append(services, s)
	}
	isCheap := isHourly(ctx, others, services)
	for i, s := range services {
		other, tasks := others[i], project.Tasks{Backup: s.Tasks().Backup}
		other.isHourly = isCheap && tasks.MayBeHourly()
		if tasks.When() != "" && other.claim(ctx, tasks) && !other.endsIfUnneeded(ctx, s) {
			due = append(due, &backup{task: other, isHourly: other.isHourly, limit: limitOf(tasks, time.Now()), grace: s.StopGrace()})
			isInherited = isInherited || tasks.Backup.IsInherited
		}
	}
	return due, isInherited
}

// A limit ends a backup that hangs, which would keep every later backup, move and restore of the group waiting.
type limit struct {
	left  time.Duration // for its own steps
	cause error
}

func limitOf(tasks project.Tasks, now time.Time) limit {
	if timeout := tasks.Backup.Timeout; timeout > 0 {
		return limit{timeout, timedOut(timeout)}
	}
	deadline := runs.BackupDeadline(cmp.Or(tasks.Backup.When(), "@daily"), now) // a stopped service has no schedule
	return limit{deadline.Sub(now), fmt.Errorf("%w, because it had not ended when the backup of %s was due; the key timeout gives it longer", errStopped, runs.Format(deadline))}
}

// backUpInTime returns the results. A call to a dead disk never returns, so it gives up on backups that do not end when
// they are stopped. The process then exits, and noded cleans up.
func (t *task) backUpInTime(ctx context.Context, due []*backup) []*backup {
	var total time.Duration
	for _, b := range due {
		total += b.limit.left
	}
	ctx, cancel := context.WithTimeoutCause(ctx, total, due[0].limit.cause)
	defer cancel()
	var stuck []*backup
	patience := stopPatience
	for _, b := range due {
		patience += b.grace
		same := t.of(b.task.Service)
		same.Task = b.task.Task
		stuck = append(stuck, &backup{task: same, failure: errors.New("it hangs, and was given up; check the node's disks and mounts")})
	}
	done := make(chan struct{})
	go func() {
		defer cancel()
		defer close(done)
		o, err := t.beginScheduled(ctx, t.local)
		if err != nil {
			failAll(due, err)
			return
		}
		defer o.end(ctx)
		o.backUpOrYield(ctx, due, transfer.Backup{Run: newID(), By: transfer.BySchedule})
	}()
	<-ctx.Done()
	select {
	case <-done:
		return due
	case <-time.After(patience):
		return stuck
	}
}

// getImages brings back the images that a prune has removed, because no container had them.
func (t *task) getImages(ctx context.Context, s project.Service) error {
	return supply.GetImages(ctx, local.Root(t.Root), t.Group, []project.Service{s})
}

// backUpNow is for an operator. Its result counts as the last run's result, unless the operator has left, or it has given way.
func (o *operation) backUpNow(ctx context.Context, r transfer.Request) (reply transfer.Reply, err error) {
	reply.Failures, reply.Skipped = map[string]string{}, map[string]string{}
	err = o.withTask(o.local.Group, "", func(t *task) error {
		var all []*backup
		for _, name := range r.Names {
			all = append(all, &backup{task: t.of(name)})
		}
		o.backUpOrYield(ctx, all, r.Backup)
		for _, b := range all {
			b.report(ctx, &reply)
		}
		return nil
	})
	return reply, err
}

// report records the end of a backup that an operator waits for, and adds it to the reply.
func (b *backup) report(ctx context.Context, reply *transfer.Reply) {
	name := b.task.Service
	if why, isSpared := errors.AsType[spared](b.failure); isSpared {
		reply.Skipped[name] = string(why)
		return
	}
	if ctx.Err() == nil && b.repository != nil && !hasGivenWay(b.failure) {
		unrecorded := b.task.record(ctx, b.failure, b.noteWithCost)
		b.failure = errors.Join(b.failure, unrecorded)
	}
	if failure := cmp.Or(b.failure, b.lack); failure != nil {
		reply.Failures[name] = observe.Redact(b.task.local, failure.Error())
		return
	}
	reply.Snapshots = append(reply.Snapshots, b.snapshot)
	if b.saved.Warning != "" {
		reply.Warnings = append(reply.Warnings, "service "+name+": "+b.saved.Warning)
	}
}
