package execute

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// This file holds the changed workers of a transaction back until all else works. The work that they fetch from outside
// would go away with the data.

// judgeServers is for decide.Update.JudgesServers. It returns the workers that have run cut off from the outside.
//
// A server may wait for a migration that only a worker runs. So before the servers fail, the workers get one run in which they
// can reach only their own application.
func (r *run) judgeServers(ctx context.Context, wait waiter) (cutOff []string, err error) {
	var workers []string
	var migrators []decide.Update
	for _, u := range r.plan.Updates {
		if u.AwaitsVerdict {
			workers = append(workers, u.Service.Name)
		}
		if u.AwaitsVerdict && u.MayRunCutOff {
			migrators = append(migrators, u)
		}
	}
	verdict := r.newVerdict()
	if len(migrators) == 0 {
		return nil, r.failureOfVersion(ctx, r.awaitVerdict(ctx, wait, verdict, workers))
	}
	whileTheyWork := func() bool { return !r.progress.HasStalledSince(r.progress.Began, r.Host.Now()) && wait() }
	last := r.awaitVerdict(ctx, whileTheyWork, verdict, workers)
	if last.Problem == "" || last.Kind == condition.Ended || r.ended(ctx) != nil {
		return nil, r.failureOfVersion(ctx, last)
	}
	before := r.Host.Stamp(r.record.Transaction.Paths)
	for _, u := range migrators {
		u.IsCutOff, cutOff = true, append(cutOff, u.Service.Name)
		if err := (update{r, u, wait}).execute(ctx); err != nil {
			r.Host.Warnf("%v", about(u.Service.Name, err)) // it may need the outside, and the servers' failure says more
		}
	}
	r.awaitCutOff(ctx, wait, cutOff)
	if status, err := r.look(ctx); err == nil && (before == "" || before != r.Host.Stamp(r.record.Transaction.Paths)) {
		verdict.Forgive(status)
	}
	return cutOff, r.failureOfVersion(ctx, r.awaitVerdict(ctx, wait, verdict, workers))
}

// awaitCutOff waits until some workers have started, or have crashed.
func (r *run) awaitCutOff(ctx context.Context, wait waiter, workers []string) {
	haveStarted := r.atRest(ctx, workers, func(status state.Status) (starting condition.Finding) {
		for _, name := range workers {
			s, _ := r.plan.Find(name)
			if l := r.lackOf(ctx, status, s); l.Problem != "" && !l.Final && !health.HasCrashed(status, name) {
				starting = l.Finding
			}
		}
		return starting
	})
	r.await(ctx, wait, func(status state.Status) condition.Finding {
		for _, name := range workers {
			r.lackedAt[name] = status.Now
		}
		if !slices.ContainsFunc(workers, func(name string) bool { return !health.HasCrashed(status, name) }) {
			return condition.Finding{}
		}
		return haveStarted(status)
	})
}

// wasHeldBack reports whether a service is such a worker.
func (r *run) wasHeldBack(service string) bool {
	return slices.ContainsFunc(r.plan.Updates, func(u decide.Update) bool { return u.Service.Name == service && u.AwaitsVerdict })
}
