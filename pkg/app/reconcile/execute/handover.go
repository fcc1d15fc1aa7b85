package execute

import (
	"context"
	"errors"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// This file replaces the containers of a service one at a time. boxd keeps the traffic with the old
// container until that container is stopped. See docs/adr/0120-start-first.md.

// roll returns the handovers that have to be made at once, because nothing may prevent a revert.
func (u update) roll(waits context.Context, handovers []state.Handover) ([]state.Handover, error) {
	var failure error
	for _, h := range handovers {
		failure = u.handOver(waits, h)
		if failure != nil {
			break
		}
	}
	if failure == nil {
		return nil, nil
	}
	ctx := context.WithoutCancel(waits)
	u.changed()
	status, err := u.look(ctx)
	if err != nil { // the next plan ends them
		return nil, failure
	}
	rest := status.Containers.Handovers(u.Service)
	if !u.isTrial() && u.ended(waits) == nil {
		u.Host.Warnf("replacing the containers of %s at once, because it %v", u.Service.Name, failure)
		return rest, nil
	}
	for _, h := range rest {
		isMigrating := health.IsMigrating(h.New, u.record.Runs[u.Service.Name], status.Now) // the revert waits for it
		if h.Old != nil && h.Old.IsActive && !isMigrating {
			failure = errors.Join(failure, u.removeOne(ctx, h.New, true))
		}
	}
	return nil, failure
}

// handOver replaces one container, and returns when the new container serves.
func (u update) handOver(waits context.Context, h state.Handover) (err error) {
	ctx := context.WithoutCancel(waits)
	oldRuns := h.Old != nil && h.Old.Condition.Runs()
	var before []state.Listener
	if oldRuns {
		before, err = u.Host.Ports(ctx, h.Old)
		if err != nil {
			return cannotStart(err)
		}
		sockets, _ := u.Host.Sockets(ctx, h.Old) // without them, all its ports count
		_, before = health.Lasting(sockets, before)
	}
	overlaps := u.Order == spec.StartFirst && oldRuns
	if !overlaps {
		if err := u.promote(ctx, h); err != nil {
			return cannotStart(err)
		}
	}
	if err := u.start(ctx, state.Containers{h.New}); err != nil {
		return cannotStart(err)
	}
	last := u.await(waits, u.patiently(), u.keepsServing(waits, h.New, before, overlaps))
	if last.Problem != "" || !overlaps {
		return u.failure(waits, u.Service.Name, last)
	}
	return cannotStart(u.promote(ctx, h))
}

// keepsServing is reached by a container that serves, and has passed its health check or has run for
// health.Steady without a restart.
func (u update) keepsServing(ctx context.Context, c *state.Container, before []state.Listener, overlaps bool) func(state.Status) condition.Finding {
	var since, started time.Time
	return func(status state.Status) condition.Finding {
		f, now := health.Replica(status, u.trial(), c, !overlaps), status.Containers.Find(c.ID)
		if f.Problem == "" && !now.IsActive { // it was free to end
			return f
		}
		if f.Problem == "" {
			f = u.listens(ctx, now, before)
		}
		if f.Problem != "" {
			since = time.Time{}
			return f
		}
		if since.IsZero() || !now.StartedAt.Equal(started) {
			since, started = status.Now, now.StartedAt
		}
		if status.Now.Sub(since) < health.Steady && (now.Restarts > 0 || !health.HasPassed(now)) {
			f.Problem, f.IsAwaited = "has not kept running", true
		}
		return f
	}
}

func (u update) listens(ctx context.Context, c *state.Container, before []state.Listener) condition.Finding {
	now, err := u.Host.Ports(ctx, c)
	if err != nil {
		return unchecked(err)
	}
	if f := health.ServesRoutes(c, now, u.Service.Routes); f.Problem != "" {
		return f
	}
	if f := u.responds(ctx, c); f.Problem != "" {
		return f
	}
	if f := health.Listens(before, now, u.Service.Exposed); f.Problem != "" || !u.mustOpenPorts(u.Service) || !c.IsActive {
		return f
	}
	sockets, err := u.Host.Sockets(ctx, c)
	if err != nil {
		return unchecked(err)
	}
	f := u.opens(u.record.Trial.Served[u.Service.Name], sockets, u.Service, c)
	if f.Problem != "" && c.Restarts > 0 { // then the port is hardly the cause
		f.Problem, f.Detail = "has crashed and restarted, and "+f.Problem, ""
	}
	return f
}
