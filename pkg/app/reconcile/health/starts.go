package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// This file judges a service's first run on empty or older data, and the crashes of a trial.

const (
	// startDelay is the longest time between the record of a start and the start itself.
	startDelay = time.Minute
	// longestSilence is how long a container that counts as healthy may be importing data. After that, closed
	// ports only mean that it does not use them.
	longestSilence = 15 * time.Minute
)

func isFirstRun(c *state.Container, p state.Preparation) bool {
	return p.Kind != "" && c.Condition.Runs() && c.Restarts == 0 && c.StartedAt.Sub(p.Began).Abs() < startDelay
}

func accepts(c *state.Container) bool {
	return slices.ContainsFunc(c.Listeners, func(l state.Listener) bool { return l.Accepts })
}

// IsPreparing reports whether a container seems to be still initialising or converting its data. It goes by
// what the container does, and so also holds after the deadline of its trial.
func IsPreparing(status state.Status, c *state.Container, p state.Preparation) bool {
	if !isFirstRun(c, p) {
		return false
	}
	if IsStarting(c) && !p.HasWorked {
		// An open port means that the health check is at fault. An import often outlasts the retries of a check.
		// Without ports there is no sign of that, which is not enough to keep a predecessor from coming back.
		mayBeAtWork := len(c.Listeners) > 0 || p.Kind == state.Initialising && !p.Replaces
		return c.Condition == condition.Starting || mayBeAtWork && !accepts(c)
	}
	// A database opens its port only after its init scripts, while a check through its socket passes earlier.
	// A worker never opens the port of the image that it shares with a web service.
	isPublished := slices.ContainsFunc(c.Listeners, func(l state.Listener) bool { return l.Published != "" })
	imageServes := slices.ContainsFunc(status.Containers, func(other *state.Container) bool { return other.Image.Is(c.Image) && accepts(other) })
	return len(c.Listeners) > 0 && !isPublished && !imageServes && status.Now.Sub(c.StartedAt) < longestSilence
}

// HasPrepared reports whether a container has come to serve in its first run.
func HasPrepared(status state.Status, c *state.Container, p state.Preparation) bool {
	serves := c.Condition == condition.Healthy || accepts(c)
	return isFirstRun(c, p) && serves && !IsPreparing(status, c, p)
}

// Crashed returns the containers that their restart policies have had to start since a trial began.
func Crashed(status state.Status, trial state.TrialRecord) state.Containers {
	return status.Containers.Where(func(c *state.Container) bool {
		wasRestarted := c.Restarts > 0 || c.Condition == condition.Restarting
		return wasRestarted && !trial.Began.IsZero() && !c.StartedAt.Before(trial.Began)
	})
}

// Damage says what an interrupted preparation may have done to a service's data, and how to go on.
func Damage(kind state.PreparationKind, group, service string) string {
	if kind == state.Converting {
		return fmt.Sprintf("its data may be half converted; if so, restore a backup with 'appctl restore -p %s %s'", group, service)
	}
	return fmt.Sprintf("its data may be half initialised; to start afresh, give its volume another name or path, and run 'appctl deploy -p %s --empty-volumes %s'", group, service)
}

// DescribeCrash returns a sentence, and then the container's last lines. Only who may deploy the group may see these lines.
func DescribeCrash(f *state.Facts, c state.Crash) []string {
	exit := "has exited"
	if c.ExitCode != "" {
		exit += " with code " + c.ExitCode
	}
	sentence := fmt.Sprintf("service %s %s during the deploy, and was restarted", c.Service, exit)
	shown := 3
	if c.During != "" && f.HasWritten(c.Service) {
		sentence += "; " + Damage(c.During, f.Local.Group, c.Service)
		shown = 10
	}
	var lines []string
	for line := range strings.Lines(c.Output) {
		if text := strings.TrimSpace(line); text != "" {
			lines = append(lines, "  "+c.Service+" | "+text)
		}
	}
	return append([]string{sentence}, lines[max(0, len(lines)-shown):]...)
}
