// Package cadence makes the periodic checks of a process run at the same moments. Waking an idle Go
// program costs more CPU time than most checks do. It is not for delays, because a wait can be very short.
package cadence

import (
	"context"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// origin differs between processes, so the nodes of a cluster do not act in step.
var origin = time.Now()

// Until returns the time to the next multiple of a period. It is above zero, and at most the period.
func Until(period time.Duration) time.Duration {
	period = max(period, 1)
	return period - time.Since(origin)%period
}

// Next is time.After for that time.
func Next(period time.Duration) <-chan time.Time { return time.After(Until(period)) }

// Wait returns true at that time, or false if ctx ends first.
func Wait(ctx context.Context, period time.Duration) bool {
	return clock.Sleep(ctx, Until(period))
}
