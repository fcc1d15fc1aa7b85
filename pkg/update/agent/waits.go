package agent

import (
	"maps"
	"time"

	"github.com/corebox-os/corebox/pkg/update/internal/plan"
)

// waits measures where the update in progress has spent its time, since the daemon started.
// A copy is not affected by later changes.
type waits struct {
	started time.Time // of the update; zero without one
	past    map[plan.Cause]time.Duration
	cause   plan.Cause // of the present step, or ""
	since   time.Time
}

// next returns the waits once a step begins.
func (w waits) next(started time.Time, cause plan.Cause, now time.Time) waits {
	if started.IsZero() {
		return waits{}
	}
	past := map[plan.Cause]time.Duration{}
	if started.Equal(w.started) {
		maps.Copy(past, w.past)
		past[w.cause] += now.Sub(w.since)
	}
	return waits{started: started, past: past, cause: cause, since: now}
}

func (w waits) total(cause plan.Cause, now time.Time) time.Duration {
	if cause != w.cause {
		return w.past[cause]
	}
	return w.past[cause] + now.Sub(w.since)
}
