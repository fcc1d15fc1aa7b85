package execute

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// This file measures the work of a closed application, for health.Progress and for its owner.

// shownLines is how much of the output the owner sees at a time.
const shownLines = 3

// mayMigrate reports whether the work of a service can be a part of a migration.
func (r *run) mayMigrate(service string) bool {
	s, _ := r.plan.Find(service)
	return slices.Contains(r.record.Transaction.Changed, service) || s.Service != nil && len(s.Data) > 0
}

// sample counts what it cannot read as no work.
func (r *run) sample(ctx context.Context) {
	status, err := r.look(ctx)
	if err != nil {
		return
	}
	t := r.record.Transaction
	s := health.Sample{At: r.Host.Now(), Stamp: r.Host.Stamp(t.Paths), WasProbed: r.wasProbed}
	for _, c := range status.Containers {
		if !c.Condition.Runs() || health.IsInCrashLoop(c, status.Now) {
			continue
		}
		s.IsStarting = s.IsStarting || c.Condition == condition.Starting && !slices.Contains(r.overdue, c.ID)
		if !r.mayMigrate(c.Service) {
			continue
		}
		isNew := slices.Contains(t.Changed, c.Service)
		work := r.workOf(ctx, c, isNew)
		s.All = s.All.Plus(work)
		if !isNew {
			continue
		}
		output := r.Host.OutputSince(ctx, c, r.progress.SampledAt())
		s.New, s.Output = s.New.Plus(work), s.Output+output
		if c.Service == r.awaited.Want.Service {
			s.AwaitedOutput += output
		}
		for line := range strings.Lines(output) {
			r.lastLines = append(r.lastLines, c.Service+" | "+strings.TrimSpace(line))
		}
	}
	s.All.CPU = max(0, s.All.CPU-r.probedFor)
	r.wasProbed, r.probedFor = false, 0
	r.progress.Note(s)
	r.Deadline = r.progress.Deadline()
	r.showWait()
}

// workOf returns what a container has done since the last sample.
func (r *run) workOf(ctx context.Context, c *state.Container, isNew bool) state.Activity {
	now, err := r.Host.Activity(ctx, c)
	if err != nil {
		return state.Activity{}
	}
	before, isKnown := r.activity[c.ID]
	r.activity[c.ID] = now
	if !isKnown && !isNew {
		return state.Activity{}
	}
	return now.Since(before)
}

func (r *run) showWait() {
	r.lastLines = r.lastLines[max(0, len(r.lastLines)-shownLines):]
	subject := "the new version "
	if service := r.awaited.Want.Service; service != "" {
		subject = "service " + service + " "
	}
	w := entrance.Wait{Reason: subject + cmp.Or(r.awaited.Problem, "is starting"), Elapsed: r.Host.Now().Sub(r.progress.Began), Lines: r.lastLines}
	if err := r.Host.SetWait(w); err != nil { // the upgrade does not depend on it
		r.Host.Warnf("%v", err)
	}
}
