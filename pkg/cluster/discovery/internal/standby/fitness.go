package standby

import (
	"fmt"
	"time"
)

const (
	// brokenFor is how long the units have to stay broken before another node gets the lock, and how
	// long they have to work before that is forgotten. A crash loop works for moments.
	brokenFor = 15 * time.Second
	// minSightings keeps the restarts of two rollouts from counting as a crash loop.
	minSightings = 3
	// retryAfter is how long the node then lets the others go first.
	retryAfter = time.Minute
	// trialPause is the longest time between two checks of one trial.
	trialPause = 5 * time.Second
)

// A fitness decides when a holder passes its lock on. It does no I/O. Its times are since boot.
type fitness struct {
	first, last time.Duration // sightings of broken units
	sightings   int

	failure error // set while the node is unfit
	onTrial bool  // a trial was checking the node at the failure
}

// holding takes why the units of the holder do not work, or nil, and when a trial last checked them.
func (f *fitness) holding(now, checked time.Duration, broken error) {
	if now-f.last >= brokenFor {
		*f = fitness{first: now}
	}
	if broken == nil {
		return
	}
	f.last = now
	f.sightings++
	if now-f.first >= brokenFor && f.sightings >= minSightings {
		f.failure = fmt.Errorf("%w, so this node has offered the lock to the others", broken)
		f.onTrial = now-checked < trialPause
	}
}

// waiting is for a node whose units do not run. A failure outlasts the trial that has caused it,
// which would otherwise succeed as a standby.
func (f *fitness) waiting(now, checked time.Duration) {
	f.sightings, f.first = 0, now
	f.onTrial = f.onTrial && now-checked < trialPause
	if now-f.last > retryAfter && !f.onTrial {
		f.failure = nil
	}
}
