package catalog

import (
	"slices"
	"time"
)

// Expired returns the objects that no restore within the retention needs. idle is how long ago the
// last log's last entry was applied, by a monotonic clock. The newest snapshot never expires.
// Neither does the newest older one that isSound accepts, which is asked only if something could go.
func (h *History) Expired(retention, idle time.Duration, isSound func(snapshot Object) bool) []Object {
	horizon := h.horizon(retention, idle)
	for _, base := range slices.Backward(h.Snapshots) {
		if base.Last > horizon {
			continue
		}
		if expired := h.before(base); len(expired) == 0 || isSound(base) {
			return expired
		}
	}
	return nil
}

// before returns the objects that no restore from a snapshot on needs.
func (h *History) before(base Object) []Object {
	var expired []Object
	for _, c := range h.Chains {
		// A chain that goes on beyond the base stays usable by itself.
		keep := base
		if c.End().Last >= base.Last {
			keep, _ = lastUpTo(c.Snapshots, base.Last)
		}
		for _, o := range c.Objects() { // snapshots first, so that none is left without its logs
			if o.Last < keep.Last {
				expired = append(expired, o)
			}
		}
	}
	return expired
}

// horizon returns the newest index that is older than the retention, or 0.
//
// An entry's age is the sum of the steps between the times of the logs after it. A clock that was
// set looks like a pause in the writes. So a step counts for at most a quarter of the retention, a
// step back undoes one forward, and the longest step does not count at all.
func (h *History) horizon(retention, idle time.Duration) uint64 {
	limit := max(retention/4, 1)
	age, longest := idle, time.Duration(0)
	for i, log := range slices.Backward(h.Logs) {
		if age-longest >= retention {
			return log.Last
		}
		if i > 0 {
			step := min(max(log.Time.Sub(h.Logs[i-1].Time), -limit), limit)
			age, longest = age+step, max(longest, step)
		}
	}
	return 0
}

// lastUpTo returns the newest of the sorted snapshots that is not beyond an index.
func lastUpTo(snapshots []Object, index uint64) (Object, bool) {
	for _, snapshot := range slices.Backward(snapshots) {
		if snapshot.Last <= index {
			return snapshot, true
		}
	}
	return Object{}, false
}
