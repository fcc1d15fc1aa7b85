package agent

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// soakEnds has a canary run its health checks when the time of its soak is over. The rollout waits for that result.
type soakEnds struct {
	env            *Env
	mayBeOfUpgrade bool            // a node becomes the canary of an upgrade before it boots, so other nodes need not ask again
	checks         map[string]bool // see registry.Observations.SoakChecks
}

func (s *soakEnds) report(checks map[string]bool) {
	if !maps.Equal(checks, s.checks) {
		s.checks = checks
		s.env.observe(func(o *registry.Observations) { o.SoakChecks = checks })
	}
}

// confirm is called AFTER the result of a round is among the findings.
func (s *soakEnds) confirm() {
	checks := map[string]bool{}
	for soak := range s.checks {
		checks[soak] = true
	}
	s.report(checks)
}

// awaitRound returns when the next round is due, or false when ctx ends.
func (s *soakEnds) awaitRound(ctx context.Context, interval time.Duration) bool {
	due := time.After(interval)
	for {
		batches, mayBeCanary := s.batches(ctx)
		checks, isAsked := map[string]bool{}, false
		for soak, b := range batches {
			if b.Closes && b.HasCanary(s.env.Name) {
				checks[soak] = s.checks[soak]
				isAsked = isAsked || !checks[soak]
			}
		}
		s.report(checks)
		if isAsked {
			return clock.Sleep(ctx, workloadInterval) // in which the node looks at its units and containers
		}
		var poll <-chan time.Time
		if mayBeCanary {
			poll = time.After(soakInterval)
		}
		select {
		case <-ctx.Done():
			return false
		case <-due:
			return true
		case <-poll:
		case <-s.env.soakStarts: // a check that has just passed a trial must not stay among the problems, which would excuse it
			return true
		}
	}
}

// batches returns those of the node's soaks that it can read.
func (s *soakEnds) batches(ctx context.Context) (_ map[string]rollout.Batch, mayBeCanary bool) {
	ctx, cancel := context.WithTimeout(ctx, soakInterval)
	defer cancel()
	batches, soaks := map[string]rollout.Batch{}, workload.Node{Root: s.env.Root}.Soaks()
	for _, soak := range soaks {
		if r, err := keys.Rollouts.At(soak.Group).Get(ctx, s.env.Store); err == nil {
			batches[soak.Group] = r.Batch
		}
	}
	if !s.mayBeOfUpgrade {
		return batches, len(soaks) > 0
	}
	courses, err := upgrades.Courses.FetchValues(ctx, s.env.Store)
	if err != nil {
		return batches, true
	}
	s.mayBeOfUpgrade = false
	for name, course := range courses {
		if slices.Contains(course.Unproved(), s.env.Name) {
			batches[layout.UpgradeCourses+name], s.mayBeOfUpgrade = course.Batch, true
		}
	}
	return batches, len(soaks) > 0 || s.mayBeOfUpgrade
}
