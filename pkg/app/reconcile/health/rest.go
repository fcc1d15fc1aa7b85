package health

import (
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// This file tells when the start of a container has ended, if it has neither a port nor a health check to show that.

const (
	// restTime is how long a container has to be idle.
	restTime = 5 * time.Second
	// busyPatience is how long a container that is never idle keeps its application closed, unless it works hard on the data.
	busyPatience = 30 * time.Second
	// restInterval is the time between two looks.
	restInterval = time.Second
)

// A Look is what a container and the application's databases have done since their starts.
type Look struct {
	At        time.Time
	Own       state.Activity
	Databases state.Activity // in which most of a migration's work happens
	Output    string         // the container's last lines
	Stamp     string         // of the application's data
}

// A Rest follows one run of a container.
type Rest struct {
	// WasBusy is that field of state.Served, for the container's predecessor.
	WasBusy bool
	// Timeout is the longest wait for a container that works hard on the data.
	Timeout time.Duration

	first    time.Time
	last     Look
	lines    seenLines
	stirred  time.Time // when it last did anything
	migrated time.Time // when it last worked hard on the data
}

// IsDue reports whether it is time for the next Look.
func (r *Rest) IsDue(now time.Time) bool { return now.Sub(r.last.At) >= restInterval }

// Note takes the next Look.
func (r *Rest) Note(l Look) {
	before, says := r.last, r.lines.note(l.Output)
	r.last = l
	if before.At.IsZero() {
		r.first, r.stirred = l.At, l.At
		return
	}
	interval := l.At.Sub(before.At)
	own, databases := l.Own.Since(before.Own), l.Databases.Since(before.Databases)
	writes := l.Stamp != before.Stamp
	downloads := float64(own.Received) > 16<<10*interval.Seconds()
	computes := isComputing(own, interval) || isComputing(databases, interval)
	usesDisk := isUsingDisk(own, interval) || isUsingDisk(databases, interval)
	if says || writes || downloads || computes || usesDisk || own.CPU > interval/20 {
		r.stirred = l.At
	}
	if usesDisk || writes && computes {
		r.migrated = l.At
	}
}

// HasEnded reports whether to stop waiting, and if so, whether the container is still busy.
func (r *Rest) HasEnded() (hasEnded, isBusy bool) {
	now := r.last.At
	if now.Sub(r.stirred) >= restTime {
		return true, false
	}
	patience := busyPatience
	if !r.WasBusy && now.Sub(r.migrated) < restTime {
		patience = max(patience, r.Timeout)
	}
	hasEnded = now.Sub(r.first) >= patience
	return hasEnded, hasEnded
}

// IsAlwaysBusy takes all that a container has done since its start.
func IsAlwaysBusy(a state.Activity, uptime time.Duration) bool {
	return isComputing(a, uptime) || isUsingDisk(a, uptime)
}

func isComputing(a state.Activity, interval time.Duration) bool { return a.CPU > interval/5 }

func isUsingDisk(a state.Activity, interval time.Duration) bool {
	return float64(a.Bytes) > 256<<10*interval.Seconds()
}
