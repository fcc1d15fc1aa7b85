// Package health says whether a service, and a whole application, works on a node. It builds on package condition,
// from which the node's health comes too. It does no I/O and has no clock. It runs on a node, in the helper process.
// Packages decide, execute and engine call it, and so do the verbs of package helper and the packages for backups.
//
// The zero Finding means that all is well.
package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// Steady is how long a container must have run before it is believed to work, unless a health check says so.
const Steady = 2 * time.Second

// Healthy judges a service whose containers should run and pass their health check, or were free to end.
func Healthy(status state.Status, trial state.TrialRecord, service string) condition.Finding {
	return worst(findings(status, trial, status.Wants[service]))
}

func findings(status state.Status, trial state.TrialRecord, w condition.Want) []condition.Finding {
	if w.MayBeSetUp && slices.Contains(trial.Healthy, w.Service) { // it has kept running until now, so it is no one-time setup
		w.MayEnd, w.HasCompleted = false, false
	}
	all := w.Compare(status.Engine)
	if !slices.Contains(trial.MayMigrate, w.Service) {
		return all
	}
	for i, f := range all {
		if slices.ContainsFunc(status.Containers, func(c *state.Container) bool { return c.Name == f.Container && IsStarting(c) }) {
			all[i].Final = false
		}
	}
	return all
}

// Survives judges only whether a service's new containers crash as they start. It does not wait for their health, which
// may depend on a later step. With mayRetry, they may also need their restart policy until that step is done.
func Survives(status state.Status, trial state.TrialRecord, service string, mayRetry bool) (pending condition.Finding) {
	hasEnded := func(f condition.Finding) bool { return f.Kind == condition.Ended && f.Final }
	if f, found := lists.Find(findings(status, trial, status.Wants[service]), hasEnded); found {
		return f
	}
	for _, c := range status.Containers.Of(service).Active() {
		hasCrashed := c.Restarts > 0 || c.Condition == condition.Restarting
		switch {
		case HasPassed(c), hasCrashed && mayRetry:
		case hasCrashed:
			return condition.Finding{Problem: "keeps restarting", Code: errcode.Crashed, Final: true}
		case status.Now.Sub(c.StartedAt).Abs() < Steady:
			pending.Problem = "has only just started"
		}
	}
	return pending
}

// HasPassed reports whether a container has a health check, and that calls it healthy.
func HasPassed(c *state.Container) bool {
	return c.Condition == condition.Healthy && c.Health != nil && c.Health.Status == container.Healthy
}

// IsStarting reports whether a container is in its first run, and has not yet passed its health check.
func IsStarting(c *state.Container) bool {
	if c.Restarts > 0 || !c.Condition.Runs() || c.Condition == condition.Healthy {
		return false
	}
	return !slices.ContainsFunc(c.Health.Log, func(r *container.HealthcheckResult) bool { return r.ExitCode == 0 })
}

// IsMigrating reports whether to stop a container could leave data half converted.
func IsMigrating(c *state.Container, run state.Run, now time.Time) bool {
	if run.IsMigration {
		keepsFailing := c.Restarts > 0 && !now.Before(run.MigratesUntil)
		return c.Condition.Runs() && !keepsFailing
	}
	return IsStarting(c) && now.Before(run.MigratesUntil)
}

// Completed judges a service whose containers should have exited with 0.
func Completed(status state.Status, service string) condition.Finding {
	w := status.Wants[service]
	w.Once, w.HasCompleted, w.MayEnd, w.Networks = false, false, true, nil
	for _, c := range status.Engine.Containers {
		switch now := condition.Of(c.State); {
		case !w.Owns(c):
		case now.Runs():
			return condition.Finding{Want: w, Problem: "has not completed", IsAwaited: true}
		case now == condition.Exited && c.State.ExitCode != 0 && !c.State.OOMKilled:
			return condition.Finding{Want: w, Problem: fmt.Sprintf("has failed (exit code %d)", c.State.ExitCode), Code: errcode.Crashed, Final: true}
		}
	}
	return worst(w.Compare(status.Engine))
}

// Replica judges one new container by itself.
func Replica(status state.Status, trial state.TrialRecord, c *state.Container, mayEnd bool) condition.Finding {
	status.Engine.Containers = state.Without(status.Engine.Containers, func(other container.InspectResponse) bool { return other.ID != c.ID })
	if len(status.Engine.Containers) == 0 {
		return condition.Finding{Problem: "has lost its new container", Final: true}
	}
	w := status.Wants[c.Service]
	w.Scale, w.MayEnd, w.Stopped = 1, w.MayEnd && mayEnd, nil
	return worst(findings(status, trial, w))
}

func worst(findings []condition.Finding) condition.Finding {
	if len(findings) == 0 {
		return condition.Finding{}
	}
	final := slices.IndexFunc(findings, func(f condition.Finding) bool { return f.Final })
	return findings[max(final, 0)]
}

// Sentence returns "" for the zero value.
func Sentence(f condition.Finding) string {
	if f.Problem == "" {
		return ""
	}
	return "service " + f.Want.Service + " " + f.Problem + f.Detail
}

// Listens judges the ports that a new container's file declares. It must accept connections where its predecessor did, also if
// a published port now leads to another port of the container. Opens judges the ports of its image.
func Listens(before, now []state.Listener, exposed []string) condition.Finding {
	for _, l := range now {
		isExposed := slices.Contains(exposed, fmt.Sprint(l.Port)) || slices.Contains(exposed, fmt.Sprint(l.Port, "/tcp"))
		if l.Published == "" && !isExposed {
			continue
		}
		didAccept := slices.ContainsFunc(before, func(old state.Listener) bool {
			return old.Accepts && (old.Port == l.Port || l.Published != "" && old.Published == l.Published)
		})
		if didAccept && !l.Accepts {
			return condition.Finding{Problem: fmt.Sprint("has not opened its port ", l.Port), IsAwaited: true}
		}
	}
	return condition.Finding{}
}
