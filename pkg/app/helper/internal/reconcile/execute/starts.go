package execute

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// This file finds out whether the start of a new container has ended well. Many programs migrate their data as they start.

// A containerRun is one run of a container.
type containerRun struct {
	id        string
	startedAt int64
}

func runOf(c *state.Container) containerRun { return containerRun{c.ID, c.StartedAt.UnixNano()} }

// noteSockets records where the services that a trial changes take clients, BEFORE it changes them.
func (r *run) noteSockets(ctx context.Context) {
	all := map[string]state.Served{}
	for _, c := range r.facts.Containers.Active() {
		if s, _ := r.plan.Find(c.Service); !s.Changed || s.Once {
			continue
		}
		if sockets, err := r.Host.Sockets(ctx, c); err == nil && len(sockets.Open) > 0 { // otherwise it has just exited
			all[c.Service] = state.Served{Open: sockets.Open, Digest: r.facts.Record.Settled[c.Service].Digest}
		}
	}
	r.record.Trial.Served = all
}

// opens judges the ports of a container by those of its predecessor.
func (r *run) opens(before state.Served, sockets state.Sockets, s spec.Service, c *state.Container) condition.Finding {
	idle := r.Host.Now().Sub(c.StartedAt)
	if r.progress != nil {
		idle = min(idle, r.progress.Idle(r.Host.Now()))
	}
	lack, givenUp := health.Opens(before, sockets, s, idle)
	if len(givenUp) > 0 {
		r.noteDoubt("service %s no longer listens on %s, which its image declares", s.Name, strings.Join(givenUp, " and "))
	}
	return lack
}

// noteDoubt records what a trial has accepted without having seen it work.
func (r *run) noteDoubt(format string, args ...any) {
	trial, doubt := &r.record.Trial, fmt.Sprintf(format, args...)
	if !r.isTrial() || slices.Contains(trial.Doubts, doubt) {
		return
	}
	trial.Doubts = append(slices.Clip(trial.Doubts), doubt)
	if err := r.save(); err != nil { // a doubt is no reason to fail
		r.Host.Warnf("%v", err)
	}
}

// hasStarted is the last condition for a new container of a transaction. With evidence, a port or a health check has shown the end of its start.
func (r *run) hasStarted(ctx context.Context, status state.Status, c *state.Container, hasEvidence bool) condition.Finding {
	if f := health.HasKeptRunning(c, status.Now); f.Problem != "" && hasEvidence {
		return f
	}
	if !hasEvidence && !r.hasComeToRest(ctx, status, c) {
		return condition.Finding{Problem: "has not finished starting", IsAwaited: true}
	}
	return r.judgeCrashes(ctx, c)
}

func (r *run) hasComeToRest(ctx context.Context, status state.Status, c *state.Container) bool {
	rest := r.rests[runOf(c)]
	if rest == nil {
		rest = &health.Rest{WasBusy: r.record.Transaction.Served[c.Service].WasBusy, Timeout: r.plan.Transaction().Timeout}
		r.rests[runOf(c)] = rest
	}
	hasEnded, _ := rest.HasEnded()
	if hasEnded || !rest.IsDue(status.Now) {
		return hasEnded
	}
	look, err := r.lookForRest(ctx, status, c)
	if err != nil { // it has just exited, or boxd is restarting
		return false
	}
	rest.Note(look)
	if c.Restarts == 0 { // the rest has limits of its own
		r.renewDeadline()
	}
	hasEnded, isBusy := rest.HasEnded()
	if isBusy {
		r.noteDoubt("service %s was still busy when the application opened; if it migrates as it starts, give it a healthcheck", c.Service)
	}
	return hasEnded
}

func (r *run) lookForRest(ctx context.Context, status state.Status, c *state.Container) (look health.Look, err error) {
	look = health.Look{At: r.Host.Now(), Output: r.Host.Output(ctx, c), Stamp: r.Host.Stamp(r.record.Transaction.Paths)}
	for _, other := range status.Containers.Active() {
		s, _ := r.plan.Find(other.Service)
		if s.Service == nil || len(s.Data) == 0 || slices.Contains(r.record.Transaction.Changed, s.Name) {
			continue
		}
		activity, err := r.Host.Activity(ctx, other)
		if err != nil {
			return look, err
		}
		look.Databases.CPU, look.Databases.Bytes = look.Databases.CPU+activity.CPU, look.Databases.Bytes+activity.Bytes
	}
	look.Own, err = r.Host.Activity(ctx, c)
	return look, err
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
	if health.IsOwnFault(r.plan.Request, c.Service, crash, r.lackedAt) && r.Host.WroteBetween(r.record.Transaction.Paths, crash.Began, crash.Ended) {
		f = condition.Finding{
			Problem: fmt.Sprintf("has exited with code %s after it had changed the data, and works only since its restart", crash.ExitCode),
			Detail:  "; if that is meant, take a backup, and deploy with --no-backup", Final: true,
		}
	}
	r.crashes[runOf(c)] = f
	return f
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
