package save

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// stopPatience is how long a backup that was stopped may take to end, beyond the grace periods of its services.
const stopPatience = 5 * time.Minute

// RunInherited is what noded starts in the place of a timer.
func RunInherited(ctx context.Context, n operation.Node, group string) error {
	return schedule.WithTask(n, group, "", func(t *schedule.Task) error { return RunDue(ctx, t) })
}

// RunDue runs ALL the group's backups that are due on the node, so that they have their services at one point.
func RunDue(ctx context.Context, t *schedule.Task) error {
	unlock, err := t.Host().Lock(ctx, runs.ScheduleLock)
	if err != nil {
		return err
	}
	defer unlock()
	for {
		a, err := t.Local.Assignment()
		if err != nil {
			return err
		}
		if isDone := runRound(ctx, t, a); isDone {
			return nil
		}
		if err := t.AwaitRepeat(ctx); err != nil {
			return err
		}
	}
}

// runRound returns false if some backups have given way, and are due again.
func runRound(ctx context.Context, t *schedule.Task, a project.Assignment) (isDone bool) {
	due := claimDue(ctx, t, a)
	if len(due) == 0 {
		return true
	}
	isDone = true
	for _, b := range backUpInTime(ctx, t, due) {
		if errors.Is(b.failure, errRedeployed) {
			b.failure = operation.GaveWay("a deploy")
		}
		if operation.HasGivenWay(b.failure) {
			t.Host().Warnf("the backup of %s will be repeated, because %v", b.task.Service, b.failure)
			isDone = false
		}
		b.task.Conclude(ctx, b.failure, b.noteWithCost)
	}
	return isDone || ctx.Err() != nil
}

func claimDue(ctx context.Context, t *schedule.Task, a project.Assignment) (due []*backup) {
	var others []*schedule.Task
	var services []project.Service
	for _, assigned := range a.Services {
		other := t.Of(assigned.Name)
		s, _ := other.DefinitionWithBackups(ctx) // its own timer tries again
		others, services = append(others, other), append(services, s)
	}
	isCheap := schedule.IsHourly(ctx, others, services)
	for i, s := range services {
		other, tasks := others[i], project.Tasks{Backup: s.Tasks().Backup}
		other.IsHourly = isCheap && tasks.MayBeHourly()
		if tasks.When() != "" && other.Claim(ctx, tasks) && !other.EndsIfUnneeded(ctx, s) {
			due = append(due, &backup{task: other, isHourly: other.IsHourly, limit: limitOf(tasks, time.Now()), grace: s.StopGrace()})
		}
	}
	return due
}

// A limit ends a backup that hangs, which would keep every later backup, move and restore of the group waiting.
type limit struct {
	left  time.Duration // for its own steps
	cause error
}

func limitOf(tasks project.Tasks, now time.Time) limit {
	if timeout := tasks.Backup.Timeout; timeout > 0 {
		return limit{timeout, operation.TimedOut(timeout)}
	}
	deadline := runs.BackupDeadline(cmp.Or(tasks.Backup.When(), "@daily"), now) // a stopped service has no schedule
	return limit{deadline.Sub(now), fmt.Errorf("%w, because it had not ended when the backup of %s was due; the key timeout gives it longer", operation.ErrStopped, runs.Format(deadline))}
}

// backUpInTime returns the results. A call to a dead disk never returns, so it gives up on backups that do not end when
// they are stopped. The process then exits, and noded cleans up.
func backUpInTime(ctx context.Context, t *schedule.Task, due []*backup) []*backup {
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
		same := t.Of(b.task.Service)
		same.Task = b.task.Task
		stuck = append(stuck, &backup{task: same, failure: errors.New("it hangs, and was given up; check the node's disks and mounts")})
	}
	done := make(chan struct{})
	go func() {
		defer cancel()
		defer close(done)
		o, err := t.Node.BeginScheduled(ctx, t.Local)
		if err != nil {
			failAll(due, err)
			return
		}
		defer o.End(ctx)
		backUpOrYield(ctx, o, due, transfer.Backup{Run: operation.NewID(), By: transfer.BySchedule})
	}()
	<-ctx.Done()
	select {
	case <-done:
		return due
	case <-time.After(patience):
		return stuck
	}
}

// Now is for an operator. Its result counts as the last run's result, unless the operator has left, or it has given way.
func Now(ctx context.Context, o *operation.Operation, r transfer.Request) (reply transfer.Reply, err error) {
	reply.Failures, reply.Skipped = map[string]string{}, map[string]string{}
	err = schedule.WithTask(o.Node, o.Local.Group, "", func(t *schedule.Task) error {
		all := lists.Map(r.Names, func(name string) *backup { return &backup{task: t.Of(name)} })
		backUpOrYield(ctx, o, all, r.Backup)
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
	if ctx.Err() == nil && b.repo != nil && !operation.HasGivenWay(b.failure) {
		unrecorded := b.task.Record(ctx, b.failure, b.noteWithCost)
		b.failure = errors.Join(b.failure, unrecorded)
	}
	if failure := cmp.Or(b.failure, b.capture.lack); failure != nil {
		reply.Failures[name] = observe.Redact(b.task.Local, failure.Error())
		return
	}
	reply.Snapshots = append(reply.Snapshots, b.snapshot)
	if b.saved.Warning != "" {
		reply.Warnings = append(reply.Warnings, "service "+name+": "+b.saved.Warning)
	}
}

// backUpOrYield is backUp until the backups are in the way. The unfinished ones then end with operation.GaveWay.
func backUpOrYield(ctx context.Context, o *operation.Operation, all []*backup, request transfer.Backup) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	isScheduled := request.By == transfer.BySchedule
	for _, b := range all {
		if isScheduled {
			b.task.GiveWay = cancel
		}
	}
	watcher.Go(func() {
		for host := o.Host(); ctx.Err() == nil; host.Sleep(ctx, time.Second) {
			if waiter := o.Waiter(ctx, isScheduled); waiter != "" {
				cancel(waiter)
			}
		}
	})
	backUp(ctx, o, all, request)
	for _, b := range all {
		if cause := context.Cause(ctx); b.failure != nil && operation.HasGivenWay(cause) {
			b.failure = cause
		}
	}
}
