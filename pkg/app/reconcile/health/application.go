package health

import (
	"slices"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/baseline"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

const (
	// recovery is how long an unchanged service may fail after the changed services work, as while it reconnects.
	recovery = time.Minute
	// steadyAfterCrash is Steady for a container that its restart policy has had to start.
	steadyAfterCrash = 10 * time.Second
	// handOver is how long a service with standbys may be between two starts of its unit.
	handOver = 30 * time.Second
)

// Working returns the services whose containers all run and work. A change must leave them so.
func Working(status state.Status) (names []string) {
	fails := func(c *state.Container) bool {
		hasFailedLately := c.Health != nil && c.Health.FailingStreak > 0
		return c.Condition != condition.Healthy || hasFailedLately || hasJustCrashed(c, status.Now)
	}
	for _, c := range status.Containers {
		if !slices.Contains(names, c.Service) && !slices.ContainsFunc(status.Containers.Of(c.Service), fails) {
			names = append(names, c.Service)
		}
	}
	return names
}

func hasJustCrashed(c *state.Container, now time.Time) bool {
	return c.Restarts > 0 && now.Sub(c.StartedAt).Abs() < steadyAfterCrash
}

// Changed judges the services that a trial has changed.
func Changed(status state.Status, r spec.Request, trial state.TrialRecord) condition.Finding {
	var all []condition.Finding
	for _, s := range r.Services {
		if s.Changed && !s.Once {
			all = append(all, findings(status, trial, status.Wants[s.Name])...)
		}
	}
	return worst(all)
}

// Bystanders returns the other services that must work after a trial, or all services that must work after its revert: the services
// that worked before. An operator's stop, a hold and the loss of a lock are not the change's doing.
func Bystanders(status state.Status, r spec.Request, trial state.TrialRecord) (names []string) {
	if r.Purpose == spec.Trial && onlyStops(r) { // the others may need what stops, and a revert would start it again
		return nil
	}
	before := baseline.Expecting(trial.Healthy...)
	for _, s := range r.Services {
		w := status.Wants[s.Name]
		isExcused := s.Once || r.Partial || w.IsHeld || w.StandsBy || len(w.Stopped) > 0
		isJudgedApart := s.Changed && r.Purpose == spec.Trial
		if before.Expects(s.Name) && !isExcused && !isJudgedApart {
			names = append(names, s.Name)
		}
	}
	return names
}

// onlyStops reports whether a request takes all containers of some service away, and changes no service that keeps running.
func onlyStops(r spec.Request) bool {
	stops := func(s spec.Service) bool { return s.Changed && s.Replicas == 0 && !s.HasSchedule }
	changes := func(s spec.Service) bool { return s.Changed && s.Replicas > 0 && !s.Once }
	return slices.ContainsFunc(r.Services, stops) && !slices.ContainsFunc(r.Services, changes)
}

// Stale returns the containers that count as healthy, and have not passed a check since the change. With
// Docker's defaults, they would take 90 seconds to be called unhealthy.
func Stale(status state.Status, r spec.Request, trial state.TrialRecord, bystanders []string) state.Containers {
	return status.Containers.Where(func(c *state.Container) bool {
		if c.Condition != condition.Healthy || c.Health == nil || len(c.Health.Log) == 0 {
			return false
		}
		last := c.Health.Log[len(c.Health.Log)-1]
		if slices.Contains(bystanders, c.Service) {
			return last.ExitCode != 0 || last.Start.Before(trial.ReadySince)
		}
		s, _ := r.Find(c.Service)
		othersFollowed := slices.ContainsFunc(status.Containers, func(other *state.Container) bool { return other.StartedAt.After(last.Start) })
		return s.Changed && r.Purpose == spec.Trial && (last.ExitCode != 0 || othersFollowed)
	})
}

// Unharmed judges the bystanders, and the services whose probes have failed.
func Unharmed(status state.Status, trial state.TrialRecord, bystanders, failing []string) condition.Finding {
	isOverdue := status.Now.Sub(trial.ReadySince) > recovery
	var all []condition.Finding
	for _, name := range slices.Concat(bystanders, failing) {
		f := Healthy(status, state.TrialRecord{}, name)
		if f.Problem == "" && slices.Contains(failing, name) {
			f = condition.Finding{Want: status.Wants[name], Kind: condition.Failing, Problem: "fails its health check", Final: true}
		}
		if f.Problem == "" {
			continue
		}
		mayRecover := f.Kind != condition.Ended || f.Want.Lock != ""
		if mayRecover {
			f.Final = isOverdue && (f.Final || f.Kind == condition.Missing)
		}
		if baseline.Expecting(trial.Healthy...).Expects(name) {
			f.Problem = "worked before the change, and now " + f.Problem
		}
		all = append(all, f)
	}
	return worst(all)
}

// Starts changes whenever a container that a trial is judged by starts anew.
func Starts(status state.Status, r spec.Request, bystanders []string) (starts string) {
	for _, c := range status.Containers {
		s, isWanted := r.Find(c.Service)
		isChanged := isWanted && s.Changed && !s.Once && !status.Wants[s.Name].StandsBy
		if isChanged || slices.Contains(bystanders, c.Service) {
			starts += c.ID + strconv.FormatInt(c.StartedAt.UnixNano(), 10)
		}
	}
	return starts
}

// Repaired judges all services after a repair that began at some time.
func Repaired(status state.Status, r spec.Request, began time.Time) condition.Finding {
	var all []condition.Finding
	for _, s := range r.Services {
		if s.Once {
			continue
		}
		w := status.Wants[s.Name]
		for _, f := range w.Compare(status.Engine) {
			if w.Lock != "" && f.Kind == condition.Ended {
				f.Final = status.Now.Sub(began) > handOver
			}
			all = append(all, f)
		}
		for _, c := range status.Containers.Of(s.Name).Active() {
			mayCrash := c.StartedAt.After(began) || w.Lock != "" // whose unit restarts it, without a count
			switch {
			case hasJustCrashed(c, status.Now):
				all = append(all, condition.Finding{Want: w, Problem: "keeps restarting", Code: errcode.Crashed})
			case mayCrash && status.Now.Sub(c.StartedAt).Abs() < Steady:
				all = append(all, condition.Finding{Want: w, Problem: "has only just started, or keeps restarting"})
			}
		}
	}
	return worst(all)
}
