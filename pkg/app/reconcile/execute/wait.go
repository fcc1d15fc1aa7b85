package execute

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// The intervals between two looks at the containers: short after a change, and longer while nothing happens.
const (
	minInterval = 20 * time.Millisecond
	maxInterval = 250 * time.Millisecond
)

// unchecked is the finding of a check that has itself failed. The cause may be nil.
func unchecked(cause error) condition.Finding {
	f := condition.Finding{Problem: "could not be checked", IsUnknown: true}
	if cause != nil {
		f.Detail = ": " + cause.Error()
	}
	return f
}

// A waiter lets time pass. It returns false when there is no time left, or the plan has ended.
type waiter func() bool

func (r *run) changed() { r.status, r.interval = nil, 0 }

// look returns the status, which all waiting updates share.
func (r *run) look(ctx context.Context) (state.Status, error) {
	if r.status == nil {
		status, err := r.Host.Status(ctx, r.plan.Request)
		if err != nil {
			return status, err
		}
		if r.record.Transaction.IsOpen() {
			r.overdue = health.Reprieve(status)
		}
		r.status = &status
	}
	return *r.status, nil
}

// ended returns why nothing more may begin, or nil.
func (r *run) ended(ctx context.Context) error {
	if ctx.Err() == nil && r.Host.Now().After(r.Deadline) {
		return context.DeadlineExceeded
	}
	return context.Cause(ctx)
}

func (r *run) sleeper(ctx context.Context) waiter {
	return func() bool {
		r.status, r.interval = nil, min(max(2*r.interval, minInterval), maxInterval)
		r.Host.Sleep(ctx, r.interval)
		if r.progress != nil && r.progress.IsDue(r.Host.Now()) {
			r.sample(ctx)
		}
		return r.ended(ctx) == nil
	}
}

// until returns a waiter that also ends at some time.
func (r *run) until(end time.Time, wait waiter) waiter {
	return func() bool { return r.Host.Now().Before(end) && wait() }
}

// await returns the zero value once a goal is reached, and otherwise the last finding. A check that has itself
// failed, as when the deadline cuts it short, does not replace what an earlier check has found.
func (r *run) await(ctx context.Context, wait waiter, goal func(state.Status) condition.Finding) condition.Finding {
	last := unchecked(nil)
	for {
		if status, err := r.look(ctx); err == nil { // otherwise boxd may be restarting
			if r.isTrial() {
				r.noteCrashes(ctx, status)
			}
			if r.progress != nil {
				r.noteCrashedWrites(ctx, status)
			}
			if f := goal(status); !f.IsUnknown || last.IsUnknown {
				last = f
			}
		}
		if last.Problem != "" {
			r.awaited = last
		}
		if last.Problem == "" || last.Final || !wait() {
			return last
		}
	}
}

func (r *run) awaitMigration(ctx context.Context, op decide.AwaitMigration) error {
	wait := r.sleeper(ctx)
	if !op.Until.IsZero() {
		wait = r.until(op.Until, wait)
	}
	r.Host.Warnf("waiting for service %s, which is migrating", op.Container.Service)
	last := r.await(ctx, wait, func(status state.Status) condition.Finding {
		c := status.Containers.Find(op.Container.ID)
		if c != nil && health.IsMigrating(c, r.record.Runs[c.Service], status.Now) {
			return condition.Finding{Problem: "is migrating"}
		}
		return condition.Finding{}
	})
	if last.Problem != "" && r.ended(ctx) != nil {
		return decide.StillMigrating(op.Container)
	}
	return nil
}

// updateAll runs the updates as coroutines: one update changes containers at a time, and the other updates go on while it waits.
// So the order of all changes follows from the plan and from what the containers do.
func (r *run) updateAll(ctx context.Context) (failure error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	finished := map[string]bool{}
	var cutOff []string // the workers that have had a run without the outside
	var pending []func() (struct{}, bool)
	for _, u := range r.plan.Updates {
		resume, stop := iter.Pull(func(yield func(struct{}) bool) {
			for slices.ContainsFunc(u.After, func(name string) bool { return !finished[name] }) {
				if !yield(struct{}{}) {
					return
				}
			}
			wait := func() bool { return yield(struct{}{}) && r.ended(ctx) == nil }
			var err error
			if u.JudgesServers && ctx.Err() == nil {
				cutOff, err = r.judgeServers(ctx, wait)
				for _, s := range r.plan.Services {
					r.noteProven(ctx, s.Name)
				}
			}
			if slices.Contains(cutOff, u.Service.Name) {
				u.Stop, u.Remove, u.Revive = nil, nil, nil
			}
			if err == nil {
				err = about(u.Service.Name, update{r, u, wait}.execute(ctx))
			}
			finished[u.Service.Name] = true
			if err == nil {
				r.renewDeadline()
			}
			if err != nil && u.IsOptional {
				r.Host.Warnf("%v", err)
				return
			}
			failure = cmp.Or(failure, err)
			if failure != nil && r.isTrial() {
				cancel()
			}
		})
		defer stop()
		pending = append(pending, resume)
	}
	for sleep := r.sleeper(ctx); ; sleep() {
		pending = slices.DeleteFunc(pending, func(resume func() (struct{}, bool)) bool {
			_, isWaiting := resume()
			return !isWaiting
		})
		if len(pending) == 0 {
			return failure
		}
	}
}
