// Package condition is the one place that says whether a container works, and whether a node runs
// what it should. It does no I/O and has no clock. Trials, repairs, the node's health, locks,
// service discovery and the gate of an update all act on its results.
// It runs on each node: the helper process, noded and the updater call it.
package condition

import (
	"slices"

	"github.com/moby/moby/api/types/container"
)

// A Condition is what a container does.
type Condition int

// The conditions.
const (
	Created     Condition = iota // nobody has tried to start it
	CannotStart                  // the last attempt has failed
	Starting                     // it runs, and has not yet passed its health check
	Healthy                      // it runs, and passes its health check or has none
	Unhealthy
	Paused
	Restarting // it has exited, and its restart policy will start it
	Exited
)

// Of returns the condition of a container in a state.
func Of(state *container.State) Condition {
	switch state.Status {
	case container.StateRunning:
		return ofHealth(state.Health)
	case container.StatePaused:
		return Paused
	case container.StateRestarting:
		return Restarting
	}
	if state.Error != "" {
		return CannotStart
	}
	if state.Status == container.StateCreated {
		return Created
	}
	return Exited
}

func ofHealth(health *container.Health) Condition {
	switch {
	case health == nil:
		return Healthy
	case health.Status == container.Starting:
		return Starting
	case health.Status == container.Unhealthy:
		return Unhealthy
	}
	return Healthy
}

// Runs reports whether a container has a process that can do its work.
func (c Condition) Runs() bool { return c == Starting || c == Healthy || c == Unhealthy }

// Crashed reports whether a container has exited with an error, and nothing starts it again. The
// engine does not say whether somebody stopped it, but then most exit with 0, or by the signal.
func Crashed(c container.InspectResponse) bool {
	state, policy := c.State, c.HostConfig.RestartPolicy
	stopped := slices.Contains([]int{0, 130, 137, 143}, state.ExitCode) && !state.OOMKilled
	if state.Running || state.Restarting || stopped {
		return false
	}
	gaveUp := policy.MaximumRetryCount > 0 && c.RestartCount >= policy.MaximumRetryCount
	return policy.IsNone() || gaveUp // with any other policy, only a stop leaves it exited
}
