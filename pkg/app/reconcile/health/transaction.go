package health

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides which faults of a new version end its transaction at once. See docs/adr/0214-slow-or-failed.md.

const (
	// crashLoop is how many crashes make a failure, once the service's servers are up.
	crashLoop = 3
	// CrashPatience is the least time for those crashes. A server may listen a moment before it takes clients.
	CrashPatience = 5 * time.Second
	// errorPatience is how long a site may respond with 500. Other errors, such as 503, say that it is not ready.
	errorPatience = 30 * time.Second
)

// Reprieve changes a status so that its unhealthy containers count as starting, and returns their IDs. A migration may outlast
// the retries of its own health check, and those of its clients' checks.
func Reprieve(status state.Status) (ids []string) {
	for i, c := range status.Containers {
		if c.Condition != condition.Unhealthy {
			continue
		}
		starting := *c.Health
		starting.Status = container.Starting
		c.Health, c.Condition, status.Engine.Containers[i].State.Health = &starting, condition.Starting, &starting
		ids = append(ids, c.ID)
	}
	return ids
}

// A Lack is why one service does not serve yet.
type Lack struct {
	condition.Finding
	// Status is the response of its site, if that is all which it lacks.
	Status  project.Status
	IsVisit bool
	// IsBroken says that its start has failed, although it may serve.
	IsBroken bool
}

// A Verdict decides which lacks are final. It remembers its earlier looks.
type Verdict struct {
	Request  spec.Request
	Progress *Progress

	excuses    map[string]excuse // by service
	errorSince map[string]time.Time
}

// An excuse covers the crashes of a service up to some time.
type excuse struct {
	at       time.Time
	restarts int
}

// Of returns the zero value if nothing lacks, and otherwise the lack that says most.
func (v *Verdict) Of(status state.Status, lacks []Lack) condition.Finding {
	if v.excuses == nil {
		v.excuses = map[string]excuse{}
	}
	errorSince := map[string]time.Time{}
	var causes, effects []condition.Finding
	for _, l := range lacks {
		name := l.Want.Service
		awaitsServer := slices.ContainsFunc(lacks, func(other Lack) bool { return v.mayKeepWaiting(status, other, name) })
		switch {
		case l.IsBroken:
			return l.Finding
		case restartsOf(status, name) > 0 && !l.IsVisit:
			causes = slices.Insert(causes, 0, v.ofCrashes(status, l.Finding, awaitsServer))
		case l.Status == http.StatusInternalServerError && !awaitsServer:
			since, isKnown := v.errorSince[name]
			if !isKnown || v.Progress.busyAt.After(since) {
				since = status.Now
			}
			errorSince[name], l.Final = since, status.Now.Sub(since) >= errorPatience
			effects = append(effects, l.Finding)
		case l.IsVisit, awaitsServer:
			effects = append(effects, l.Finding)
		default:
			causes = append(causes, l.Finding)
		}
	}
	v.errorSince = errorSince
	return worst(append(causes, effects...))
}

// Forgive gives each service another chance, after something has changed that it may have been waiting for.
func (v *Verdict) Forgive(status state.Status) {
	v.errorSince = nil
	for name := range v.excuses {
		v.excuses[name] = excuse{status.Now, restartsOf(status, name) - 1} // its restarts have become rare by now
	}
}

// IsOwnFault reports whether a service has crashed although all that it may need was up. lackedAt says when each service last did not serve.
func IsOwnFault(r spec.Request, service string, crash state.Crash, lackedAt map[string]time.Time) bool {
	crashed, _ := r.Find(service)
	mayHaveWaited := slices.ContainsFunc(r.Services, func(other spec.Service) bool {
		return other.Name != service && !other.DependsOn(crashed.Name) && crash.Ended.Sub(lackedAt[other.Name]) < CrashPatience
	})
	return crash.ExitCode != "" && crash.ExitCode != "0" && !crash.Began.IsZero() && !mayHaveWaited
}

// HasCrashed reports whether a restart policy has had to start a container of a service.
func HasCrashed(status state.Status, service string) bool { return restartsOf(status, service) > 0 }

// mayKeepWaiting reports whether a lack is the start of a server that a service may need.
func (v *Verdict) mayKeepWaiting(status state.Status, l Lack, service string) bool {
	server, _ := v.Request.Find(l.Want.Service)
	client, _ := v.Request.Find(service)
	hasRecovered := restartsOf(status, server.Name) > 0 && l.Kind != condition.Ended // whatever the engine's count makes of it
	isUnready := !l.IsVisit || l.Status == http.StatusServiceUnavailable && server.Changed
	isStarting := isUnready && !keepsCrashing(status, server.Name) && (!l.Final || hasRecovered)
	mayMigrate := server.Changed && status.Now.Sub(v.Progress.workedAt) < errorPatience // the database of both
	mayBeNeeded := client.DependsOn(server.Name) || (len(server.Data) > 0 || mayMigrate) && !server.DependsOn(client.Name)
	return server.Name != service && isStarting && mayBeNeeded
}

func (v *Verdict) ofCrashes(status state.Status, f condition.Finding, awaitsServer bool) condition.Finding {
	if f.Kind == condition.Ended { // its restart policy has given up
		return f
	}
	name := f.Want.Service
	restarts := restartsOf(status, name)
	last, isKnown := v.excuses[name]
	if !isKnown {
		last.at = status.Now
	}
	if s, _ := v.Request.Find(name); !isKnown && !s.Changed { // its earlier crashes may be months ago
		last.restarts = restarts
	}
	if awaitsServer {
		last = excuse{status.Now, restarts}
	}
	v.excuses[name] = last
	f.Final = restarts-last.restarts >= crashLoop && status.Now.Sub(last.at) >= CrashPatience && keepsCrashing(status, name)
	if f.Final {
		f.Problem, f.Detail, f.IsAwaited = fmt.Sprintf("has crashed %d times", restarts), "", false
	}
	return f
}

// IsInCrashLoop is false again once a container has kept running, as when its database has come up.
func IsInCrashLoop(c *state.Container, now time.Time) bool {
	hasKeptRunning := c.Condition.Runs() && now.Sub(c.StartedAt) >= CrashPatience
	return c.Restarts >= crashLoop && !hasKeptRunning
}

func keepsCrashing(status state.Status, service string) bool {
	return slices.ContainsFunc(status.Containers.Of(service), func(c *state.Container) bool { return IsInCrashLoop(c, status.Now) })
}

// restartsOf counts for a container that has run since before the transaction too, if it lacks something now.
func restartsOf(status state.Status, service string) (most int) {
	for _, c := range status.Containers.Of(service) {
		most = max(most, c.Restarts)
	}
	return most
}

// IsSaving reports whether a server that was asked to stop has worked in an interval, so that a kill could lose its data.
func IsSaving(before, now state.Activity, interval time.Duration) bool {
	return now.Bytes > before.Bytes+1<<20 || now.CPU > before.CPU+interval/10
}

// FirstCrash returns the output of a service up to its first crash in a trial, or "".
func FirstCrash(trial state.TrialRecord, service string) string {
	return lists.First(trial.Crashes, func(c state.Crash) bool { return c.Service == service }).Output
}

// WithFirstCrash puts the end of a service's first run before its last output. A migration that has failed halfway often fails
// for another reason when it is restarted, such as a column that it has added.
func WithFirstCrash(trial state.TrialRecord, service, last string) string {
	const shown = 20
	lines := slices.Collect(strings.Lines(FirstCrash(trial, service)))
	first := strings.Join(lines[max(0, len(lines)-shown):], "")
	if strings.Contains(last, first) {
		return last
	}
	return "[before its first crash]\n" + strings.TrimSuffix(first, "\n") + "\n[after its last restart, which may only fail for what the first run has left]\n" + last
}
