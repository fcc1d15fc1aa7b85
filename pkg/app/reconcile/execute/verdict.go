package execute

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file collects what package health needs, and keeps the evidence of a failure.

// afterRevert is how long a revert waits to see the application work. A turn has little time left by then.
const afterRevert = 10 * time.Second

// watch returns a run that changes no container.
func (e Executor) watch(request spec.Request, record state.Record) *run {
	return e.newRun(decide.Plan{Request: request}, record)
}

// Check judges the whole application once, during a trial.
func (e Executor) Check(ctx context.Context, request spec.Request) (v project.Verdict, err error) {
	record, err := e.Host.Load()
	if err != nil {
		return v, err
	}
	r := e.watch(request, record)
	status, err := r.look(ctx)
	if err != nil {
		return v, err
	}
	r.noteCrashes(ctx, status)
	bystanders := health.Bystanders(status, request, record.Trial)
	f := health.Changed(status, request, record.Trial)
	if f.Problem == "" {
		f = r.judgeDatabases(ctx, status)
	}
	if f.Problem == "" {
		if err := r.noteReady(status.Now); err != nil {
			return v, err
		}
		f = r.judgeRest(ctx, status, bystanders)
	}
	v = project.Verdict{Problem: health.Sentence(f), Cause: f.Cause(), Final: f.Final, Starts: health.Starts(status, request, bystanders)}
	isLastCheck := f.Final || e.Deadline.Sub(status.Now) < afterRevert
	if f.Problem != "" && isLastCheck {
		r.keepOutput(ctx, f.Want.Service)
	}
	return v, nil
}

// noteReady records when the changed services first work.
func (r *run) noteReady(now time.Time) error {
	if !r.record.Trial.ReadySince.IsZero() {
		return nil
	}
	r.record.Trial.ReadySince = now
	r.record.NoteSettled(r.plan.Request)
	for _, s := range r.plan.Services {
		if s.Changed {
			r.record.NoteWorking(s.Name)
		}
	}
	return r.save()
}

// judgeRest probes the containers whose health is stale, and judges the bystanders.
func (r *run) judgeRest(ctx context.Context, status state.Status, bystanders []string) condition.Finding {
	var failing []string
	for _, c := range health.Stale(status, r.plan.Request, r.record.Trial, bystanders) {
		passes, err := r.Host.Probe(ctx, c)
		if err != nil {
			f := unchecked(err)
			f.Want = status.Wants[c.Service]
			return f
		}
		if !passes {
			failing = append(failing, c.Service)
		}
	}
	return health.Unharmed(status, r.record.Trial, bystanders, failing)
}

// Revert is Converge, and then judges the application by what worked before the trial. Its notes say what is not as it was.
func (e Executor) Revert(ctx context.Context, request spec.Request) (notes []string, err error) {
	p, err := e.Converge(ctx, request)
	if err != nil {
		return p.Notes, err
	}
	r := e.watch(p.Request, p.Record)
	r.record.Trial = state.TrialRecord{Healthy: p.Worked, ReadySince: e.Host.Now()}
	wait := r.until(e.Host.Now().Add(afterRevert), r.sleeper(ctx))
	last := r.await(ctx, wait, func(status state.Status) condition.Finding {
		return r.judgeRest(ctx, status, health.Bystanders(status, request, r.record.Trial))
	})
	if last.Problem != "" {
		return append(p.Notes, health.Sentence(last)), nil
	}
	return p.Notes, nil
}

// Await waits until a goal of package health is reached. It needs no lock.
func (e Executor) Await(ctx context.Context, request spec.Request, goal func(state.Status) condition.Finding) error {
	r := e.watch(request, state.Record{})
	if last := r.await(ctx, r.sleeper(ctx), goal); last.Problem != "" {
		return last.Cause().Received(health.Sentence(last))
	}
	return nil
}

// failure turns the last finding of a wait into an error that completes the sentence "service NAME ...", or nil.
func (r *run) failure(ctx context.Context, service string, last condition.Finding) error {
	if last.Problem == "" {
		return nil
	}
	isLate := errors.Is(r.ended(ctx), context.DeadlineExceeded)
	if r.isTrial() && (last.Final || isLate) {
		r.keepOutput(ctx, service)
	}
	if isLate && last.IsAwaited {
		last.Problem += " in time"
	}
	if isLate && r.progress != nil {
		last.Detail += "; if it only needs longer, raise --timeout"
	}
	return last.Cause().Received(last.Problem + last.Detail)
}

// keepOutput records the last lines of a failed service for whoever has deployed it. The revert removes the container, and
// the reason of a failure is too public for these lines.
func (r *run) keepOutput(ctx context.Context, service string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	status, _ := r.look(ctx) // after an error, the failure is reported without the lines
	started := status.Containers.Of(service).Where(func(c *state.Container) bool { return c.HasStarted })
	if len(started) == 0 {
		return
	}
	failed := max(0, slices.IndexFunc(started, func(c *state.Container) bool { return c.Condition != condition.Healthy }))
	r.noteCrashes(ctx, status)
	output := health.WithFirstCrash(r.record.Trial, service, r.Host.Output(ctx, started[failed]))
	if check := r.Host.CheckOutput(started[failed]); check != "" {
		output = strings.TrimLeft(strings.TrimRight(output, "\n")+"\n"+check, "\n")
	}
	if output == r.record.Trial.Output[service] {
		return
	}
	r.Host.Warnf("the last output of %s:\n%s", service, output)
	r.record.Trial.Output = map[string]string{service: output}
	if err := r.save(); err != nil {
		r.Host.Warnf("%v", err)
	}
}
