package execute

import (
	"context"
	"errors"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Restart restarts containers as they are, and waits until the deadline for whatever is in the way.
//
// It must work while a trial is stuck, so it does without project.TurnLock and stores nothing. The caller has only
// the lock that the holder of project.TurnLock gives up while it sleeps.
func (e Executor) Restart(ctx context.Context, request spec.Request, restart project.Restart) error {
	for {
		facts, err := e.Host.Observe(ctx, request)
		if err != nil {
			return err
		}
		p, err := decide.Restart(facts, restart)
		if err == nil {
			return e.watch(request, facts.Record).doAll(ctx, p.Prepare)
		}
		isBusy := errors.As(err, new(decide.BusyError))
		if !isBusy || ctx.Err() != nil || !e.Host.Now().Before(e.Deadline) {
			return err
		}
		e.Host.Sleep(ctx, time.Second)
	}
}
