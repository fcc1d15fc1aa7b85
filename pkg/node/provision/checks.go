//go:build !client

package provision

import (
	"context"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/model/baseline"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/update/health"
)

// This file runs the node's health checks for a trial, which is not blamed for those that failed before it.

const (
	// unreadableChecks stands among the names of checks for the files that cannot be read.
	unreadableChecks = "."
	// excusedPatience is how long a trial waits for an excused check, which may hang.
	excusedPatience = time.Second
)

// A checkError leaves the check's output to keepLastOutput.
type checkError struct{ health.Failure }

func (e checkError) Error() string { return "health check " + e.Check.Name + ": " + e.Public() }

// checksFailingBefore comes BEFORE a trial drains or writes anything. It leaves out the checks that the trial changes.
func (n *Node) checksFailingBefore(ctx context.Context, changes []change.Change, timeout time.Duration) []string {
	checks, err := health.Installed(n.Root)
	checks = slices.DeleteFunc(health.Binding(checks), func(check health.Check) bool {
		return slices.ContainsFunc(changes, func(c change.Change) bool {
			return path.Base(c.Path) == check.Name && slices.Contains(health.Dirs, path.Dir(c.Path))
		})
	})
	failing := n.failingChecks(ctx, checks, min(timeout/5, 30*time.Second))
	if ctx.Err() != nil { // the trial's own end says nothing about them
		return nil
	}
	if err != nil {
		failing = append(failing, unreadableChecks)
	}
	return failing
}

// failingChecks runs checks side by side, so that one that hangs takes no time from the others.
func (n *Node) failingChecks(ctx context.Context, checks []health.Check, patience time.Duration) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	fails := make([]bool, len(checks))
	var runs sync.WaitGroup
	for i := range checks {
		runs.Go(func() { fails[i] = len(n.Probes.Run(ctx, checks[i:i+1])) > 0 })
	}
	runs.Wait()
	for i, check := range checks {
		if fails[i] {
			names = append(names, check.Name)
		}
	}
	return names
}

// runChecks returns the first failure that is not excused, and the excuses that last.
func (n *Node) runChecks(ctx context.Context, excused []string) (lasting []string, problem error) {
	checks, err := health.Installed(n.Root)
	before := baseline.Excusing(excused...)
	var expected, others []health.Check
	for _, check := range health.Binding(checks) {
		if before.Expects(check.Name) {
			expected = append(expected, check)
		} else {
			others = append(others, check)
		}
	}
	failing := n.failingChecks(ctx, others, excusedPatience)
	if err != nil {
		failing = append(failing, unreadableChecks)
	}
	lasting = baseline.Lasting(excused, func(name string) baseline.State { return baseline.Of(!slices.Contains(failing, name)) })
	if failures := n.Probes.Run(ctx, expected); len(failures) > 0 {
		return lasting, checkError{failures[0]}
	}
	if before.Expects(unreadableChecks) {
		return lasting, err
	}
	return lasting, nil
}

// checkNode judges the health checks, the registered services and the templates. It stores which excuses have ended.
func (n *Node) checkNode(ctx context.Context, state *trialState) error {
	lasting, problem := n.runChecks(ctx, state.FailedChecks)
	hasRecovered := len(lasting) < len(state.FailedChecks)
	state.FailedChecks = lasting
	var services []drainer.Result
	if problem == nil {
		services, problem = n.checkServicesInFull(ctx)
	}
	if problem == nil {
		hasRecovered = state.Services.noteRecoveries(services) || hasRecovered
		problem = n.judgeServices(*state, services)
	}
	if hasRecovered {
		n.warn(n.trialLocked(func() error { return n.saveExcuses(*state) }))
	}
	return problem
}

// saveExcuses changes nothing if another process has ended the trial.
func (n *Node) saveExcuses(state trialState) error {
	stored, err := n.trialState()
	if err != nil || stored.ID != state.ID || !stored.Active {
		return err
	}
	stored.FailedChecks, stored.Services = state.FailedChecks, state.Services
	return n.saveTrial(stored)
}
