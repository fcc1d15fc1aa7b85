package execute

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// This file tells whether a new container of a transaction has crashed in its migration, or only because it came too early.

// noteCrashedWrites looks at the data right after each crash, BEFORE the next run writes to the same files.
func (r *run) noteCrashedWrites(ctx context.Context, status state.Status) {
	for _, c := range health.Crashed(status, r.record.Trial) {
		known, isKnown := r.crashedWrites[c.ID]
		if known.hasWritten || isKnown && known.restarts == c.Restarts || !slices.Contains(r.record.Transaction.Changed, c.Service) {
			continue
		}
		crash := r.Host.LastExit(ctx, c)
		if !crash.Began.IsZero() { // otherwise the engine has not responded
			r.crashedWrites[c.ID] = crashedWrites{c.Restarts, r.Host.WroteBetween(r.record.Transaction.Paths, crash.Began, crash.Ended)}
		}
	}
}

// crashedWrites says whether the data has changed before one of a container's restarts.
type crashedWrites struct {
	restarts   int
	hasWritten bool
}

// judgeCrashes fails a container that works only since its restart policy has started it again, on what its failed run has written.
// Such a program has mostly skipped the rest of its migration.
func (r *run) judgeCrashes(ctx context.Context, c *state.Container) condition.Finding {
	if c.Restarts == 0 {
		return condition.Finding{}
	}
	if f, isKnown := r.crashes[runOf(c)]; isKnown {
		return f
	}
	var f condition.Finding
	crash := r.Host.LastExit(ctx, c)
	if health.IsOwnFault(r.plan.Request, c.Service, crash, r.lackedAt) && r.crashedWrites[c.ID].hasWritten {
		f = condition.Finding{
			Problem: fmt.Sprintf("has exited with code %s after it had changed the data", crash.ExitCode),
			Detail:  "; if that is meant, take a backup, and deploy with --no-backup", Code: errcode.Crashed, Final: true,
		}
	}
	r.crashes[runOf(c)] = f
	return f
}

// judgeWorkerCrashes does not wait for the next run of a worker to pass, because each run may fetch more work from outside.
func (r *run) judgeWorkerCrashes(ctx context.Context, c *state.Container) condition.Finding {
	if !r.wasHeldBack(c.Service) || c.ConfigHash == state.PlaceholderHash {
		return condition.Finding{}
	}
	return r.judgeCrashes(ctx, c)
}

// noteLacks remembers when each service was last seen starting. A changed service was starting until the first look.
func (r *run) noteLacks(now time.Time, lacks []health.Lack, except []string) {
	for _, s := range r.plan.Services {
		_, isKnown := r.lackedAt[s.Name]
		isStarting := slices.ContainsFunc(lacks, func(l health.Lack) bool { return l.Want.Service == s.Name })
		isFirstLook := !isKnown && s.Changed && !s.Once && !slices.Contains(except, s.Name)
		if isStarting || isFirstLook {
			r.lackedAt[s.Name] = now
		}
	}
}

// noteProven remembers that a health check or a page has shown a service to take clients. Its start then excuses no later crash of another.
func (r *run) noteProven(ctx context.Context, service string) {
	if r.progress == nil {
		return
	}
	status, err := r.look(ctx)
	s, isWanted := r.plan.Find(service)
	if err != nil || !isWanted || r.isOpening(ctx, status, s) {
		return
	}
	hasProof := slices.ContainsFunc(status.Containers.Of(service), health.HasPassed) || slices.ContainsFunc(s.Routes, r.hasAnswered)
	latest := status.Now.Add(-health.CrashPatience)
	if at, isKnown := r.lackedAt[service]; hasProof && (!isKnown || at.After(latest)) {
		r.lackedAt[service] = latest
	}
}
