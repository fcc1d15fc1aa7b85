package execute

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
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
		if sockets, err := r.Host.Sockets(ctx, c); err == nil { // otherwise it has just exited
			addReplica(all, c.Service, state.Served{Open: sockets.Open, Digest: r.facts.Record.Settled[c.Service].Digest})
		}
	}
	maps.DeleteFunc(all, func(_ string, served state.Served) bool { return len(served.Open) == 0 })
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
	if r.awaitsServer(ctx, status, c) { // its own start may begin only then
		delete(r.rests, runOf(c))
		return false
	}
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

func isDatabase(s spec.Service) bool {
	return project.RoleOf(s.Name, s.Image.Repository(), nil) == project.DatabaseRole
}

// mayNeed reports whether a service may wait for another, or do its work there. It is never true in both directions.
func mayNeed(client, server spec.Service) bool {
	return client.DependsOn(server.Name) || isDatabase(server) && !isDatabase(client) && !server.DependsOn(client.Name)
}

// awaitsServer reports whether a changed server that a container may need is still starting. A worker that was held back is an exception:
// it runs that early only if the servers wait for it.
func (r *run) awaitsServer(ctx context.Context, status state.Status, c *state.Container) bool {
	client, _ := r.plan.Find(c.Service)
	return !r.wasHeldBack(c.Service) && slices.ContainsFunc(r.plan.Services, func(server spec.Service) bool {
		return server.Changed && !server.Once && mayNeed(client, server) && r.isOpening(ctx, status, server)
	})
}

// isOpening reports whether a container of a service has not passed its health check, or has not opened its ports.
func (r *run) isOpening(ctx context.Context, status state.Status, s spec.Service) bool {
	return slices.ContainsFunc(status.Containers.Of(s.Name).Active(), func(c *state.Container) bool {
		sockets, err := r.Host.Sockets(ctx, c)
		return err != nil || c.Condition == condition.Starting || r.opens(r.record.Transaction.Served[s.Name], sockets, s, c).Problem != ""
	})
}

func (r *run) lookForRest(ctx context.Context, status state.Status, c *state.Container) (look health.Look, err error) {
	look = health.Look{At: r.Host.Now(), Output: r.Host.Output(ctx, c), Stamp: r.Host.Stamp(r.record.Transaction.Paths)}
	client, _ := r.plan.Find(c.Service)
	for _, other := range status.Containers.Active() {
		s, isWanted := r.plan.Find(other.Service)
		if !isWanted || len(s.Data) == 0 || slices.Contains(r.record.Transaction.Changed, s.Name) && !mayNeed(client, s) {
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

// awaitFirstReplica lets one new container of a transaction migrate alone. Of two that race, one often crashes, and that would look
// like a failed migration. It gives up on a container that waits, as for its peers.
func (u update) awaitFirstReplica(ctx context.Context, first *state.Container) {
	began := u.Host.Now()
	whileItWorks := func() bool { return !u.progress.HasStalledSince(began, u.Host.Now()) && u.wait() }
	u.await(ctx, whileItWorks, func(status state.Status) condition.Finding {
		f, c := health.Replica(status, u.trial(), first, true), status.Containers.Find(first.ID)
		switch {
		case c == nil || !c.IsActive || c.Restarts > 0: // that is for the verdict
			return condition.Finding{}
		case f.Problem != "":
			return f
		}
		return u.lackOfContainer(ctx, status, u.Service, c).Finding
	})
}
