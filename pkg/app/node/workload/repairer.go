package workload

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// grace lets a `docker compose down` or a prune finish before anything is brought back.
	grace = 2 * time.Second
	// maxPause is the longest time between two attempts.
	maxPause = 5 * time.Minute
)

// A Repairer repairs the groups that stay incomplete, each on its own, and less often while that fails.
type Repairer struct {
	Repair  func(ctx context.Context, group string) error
	Changed func() // an attempt has ended; must not block

	mu       sync.Mutex
	attempts map[string]*attempt // by group
	running  sync.WaitGroup
}

type attempt struct {
	due     time.Time
	pause   time.Duration
	busy    bool
	failure error // of the last repair
}

// Update takes the groups that are incomplete now, and starts the repairs that are due. It returns
// whether others are to come.
func (r *Repairer) Update(ctx context.Context, incomplete []string, now time.Time) (waiting bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.attempts == nil {
		r.attempts = map[string]*attempt{}
	}
	for group, a := range r.attempts {
		if !a.busy && !slices.Contains(incomplete, group) {
			delete(r.attempts, group)
		}
	}
	for _, group := range incomplete {
		if r.attempts[group] == nil {
			r.attempts[group] = &attempt{due: now.Add(grace), pause: grace}
		}
		switch a := r.attempts[group]; {
		case a.busy:
		case now.Before(a.due):
			waiting = waiting || a.due.Sub(now) <= 5*grace
		default:
			a.busy, a.pause = true, min(2*a.pause, maxPause)
			a.due = now.Add(a.pause)
			r.running.Go(func() { r.repair(ctx, group, a) })
		}
	}
	return waiting
}

func (r *Repairer) repair(ctx context.Context, group string, a *attempt) {
	err := r.Repair(ctx, group)
	r.mu.Lock()
	a.busy, a.failure = false, err
	r.mu.Unlock()
	r.Changed()
}

// Failures returns why the last repair of each incomplete group has failed.
func (r *Repairer) Failures() map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	failures := map[string]string{}
	for group, a := range r.attempts {
		if a.failure != nil {
			failures[group] = "cannot repair it, and will try again: " + a.failure.Error()
		}
	}
	return failures
}

// Wait returns when no repair runs. Call it AFTER the last Update.
func (r *Repairer) Wait() { r.running.Wait() }
