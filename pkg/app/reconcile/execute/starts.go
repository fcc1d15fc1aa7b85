package execute

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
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
		if sockets, err := r.Host.Sockets(ctx, c); err == nil { // otherwise it has just exited
			open, _ := health.Lasting(sockets, nil)
			addReplica(all, c.Service, state.Served{Open: open, Digest: r.facts.Record.Settled[c.Service].Digest})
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

// A goal returns the zero value once it is reached.
type goal = func(state.Status) condition.Finding

// atRest is the one rule for "it works". Its goal is reached when some services answer, then do no work while nothing probes
// them, and then still answer.
func (r *run) atRest(ctx context.Context, services []string, answer goal) goal {
	stillBusy := condition.Finding{Problem: "answers, but is still busy"}
	var rest health.Rest
	var runs string // since which the services have answered
	return r.unlessOpened(func(status state.Status) condition.Finding {
		hasAnswered := runs != "" && runs == runsOf(status, services)
		if hasAnswered && rest.IsDue(r.Host.Now()) {
			r.sample(ctx)
		}
		if hasAnswered {
			if hasEnded, _ := rest.HasEnded(); !hasEnded {
				return stillBusy
			}
			clear(r.visits)
			clear(r.answered)
		}
		f := answer(status)
		started := lists.Filter(services, r.isNewAndAnswers)
		switch {
		case f.Problem != "", len(started) == 0:
			runs = ""
			return f
		case !hasAnswered:
			rest, runs = r.beginRest(ctx, started, rest.Since.IsZero()), runsOf(status, services)
			rest.PrecedesWorkers = slices.ContainsFunc(r.plan.Updates, func(u decide.Update) bool {
				return u.AwaitsVerdict && !slices.Contains(services, u.Service.Name)
			})
			return stillBusy
		}
		if _, isBusy := rest.HasEnded(); isBusy {
			r.noteDoubt("service %s was still busy when the application opened, and a migration that fails now does not go back", english.WordSeries(started, "or"))
		}
		return f
	})
}

func (r *run) isNewAndAnswers(service string) bool {
	_, isKnown := r.isSilent[service]
	return isKnown
}

// beginRest gives only the first rest more time, because services that answer now and then must not extend the downtime.
func (r *run) beginRest(ctx context.Context, started []string, isFirst bool) health.Rest {
	r.sample(ctx) // which has all that the probes have caused
	rest := health.Rest{Progress: r.progress, Since: r.progress.SampledAt()}
	rest.IsSilent = slices.ContainsFunc(started, func(name string) bool { return r.isSilent[name] })
	rest.WasBusy = slices.ContainsFunc(r.plan.Services, func(s spec.Service) bool {
		return r.mayMigrate(s.Name) && r.record.Transaction.Served[s.Name].WasBusy
	})
	if isFirst {
		r.progress.Renew(rest.Since.Add(health.RestMargin))
		r.Deadline = r.progress.Deadline()
	}
	return rest
}

// runsOf changes when a container of some services starts, exits or changes its health.
func runsOf(status state.Status, services []string) (runs string) {
	for _, c := range status.Containers {
		if slices.Contains(services, c.Service) {
			runs += fmt.Sprintln(runOf(c), c.Condition)
		}
	}
	return runs
}

// unlessOpened takes a goal for reached once the owner has asked to open the application, unless the new version has failed.
func (r *run) unlessOpened(reach goal) goal {
	return func(status state.Status) condition.Finding {
		f := reach(status)
		if f.Problem == "" || f.Final || r.progress == nil || !r.Host.IsAskedToOpen() {
			return f
		}
		r.noteDoubt("the application was opened on request, before its new version was seen to work")
		return condition.Finding{}
	}
}

// isOpening reports whether a container of a service has not passed its health check, or has not opened its ports.
func (r *run) isOpening(ctx context.Context, status state.Status, s spec.Service) bool {
	return slices.ContainsFunc(status.Containers.Of(s.Name).Active(), func(c *state.Container) bool {
		sockets, err := r.Host.Sockets(ctx, c)
		return err != nil || c.Condition == condition.Starting || r.opens(r.record.Transaction.Served[s.Name], sockets, s, c).Problem != ""
	})
}

// awaitFirstReplica lets one new container of a transaction migrate alone. Of two that race, one often crashes, and that would look
// like a failed migration. It gives up on a container that waits, as for its peers.
func (u update) awaitFirstReplica(ctx context.Context, first *state.Container) {
	began := u.Host.Now()
	whileItWorks := func() bool { return !u.progress.HasStalledSince(began, u.Host.Now()) && u.wait() }
	answers := func(status state.Status) condition.Finding {
		f, c := health.Replica(status, u.trial(), first, true), status.Containers.Find(first.ID)
		switch {
		case c == nil || !c.IsActive || c.Restarts > 0: // that is for the verdict
			return condition.Finding{}
		case f.Problem != "":
			return f
		}
		return u.lackOfContainer(ctx, u.Service, c).Finding
	}
	last := u.await(ctx, whileItWorks, u.unlessOpened(answers))
	if last.Problem == "" && u.isSilent[u.Service.Name] {
		u.await(ctx, whileItWorks, u.atRest(ctx, []string{u.Service.Name}, answers))
	}
}
