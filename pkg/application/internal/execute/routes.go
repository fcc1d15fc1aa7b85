package execute

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/application/internal/judge"
	"github.com/corebox-os/corebox/pkg/application/internal/plan"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/httpprobe"
)

// awaitRoutes fails a trial whose service does not speak HTTP on the port of x-corebox.https, which its health check need not
// notice. It comes AFTER all updates, because a service may need the others before it listens.
func (r *run) awaitRoutes(ctx context.Context) error {
	for _, planned := range r.plan.Updates {
		if len(planned.Service.Routes()) == 0 || planned.Service.Lock != nil { // its unit starts it, maybe never
			continue
		}
		u, name := update{run: r, Update: planned}, planned.Service.Name
		last := r.await(ctx, r.sleeper(ctx), func(status state.Status) condition.Finding { return u.servesRoutes(ctx, status) })
		if err := r.failure(ctx, name, last); err != nil {
			return about(name, err)
		}
	}
	return nil
}

// servesRoutes leaves a container that has failed to the trial's verdict, which names the better cause.
func (u update) servesRoutes(ctx context.Context, status state.Status) condition.Finding {
	for _, c := range status.Containers {
		isUpdated := slices.ContainsFunc(u.plan.Updates, func(other plan.Update) bool { return other.Service.Name == c.Service })
		if isUpdated && judge.Replica(status, u.trial(), c, true).Final {
			return condition.Finding{}
		}
	}
	for _, c := range status.Containers.Of(u.Service.Name) {
		if f := u.listens(ctx, c, nil); f.Problem != "" {
			return f
		}
	}
	return condition.Finding{}
}

type containerPort struct {
	id   string
	port uint16
}

// speaksHTTP sends no further request to a port that has passed. Only a trial has something to return to.
func (u update) speaksHTTP(ctx context.Context, c *state.Container) condition.Finding {
	for _, route := range u.Service.Routes() {
		port := containerPort{c.ID, route.Port}
		if !u.isTrial() || slices.Contains(u.httpPorts, port) {
			continue
		}
		result, err := u.Host.Protocol(context.WithoutCancel(ctx), c, route) // the deadline must not hide the cause
		switch {
		case err != nil:
			return unchecked(err)
		case result.IsWrong():
			return judge.WrongProtocol(result, route)
		case result == httpprobe.Plausible:
			u.httpPorts = append(u.httpPorts, port)
		}
	}
	return condition.Finding{}
}
