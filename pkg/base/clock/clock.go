// Package clock has the pause of the cluster's loops, which a context cuts short.
package clock

import (
	"cmp"
	"context"
	"time"
)

// Sleep returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// Retry calls attempt until ctx ends, and pauses after each failure.
func Retry(ctx context.Context, attempt func() error, failed func(error)) {
	for delay := time.Second; ctx.Err() == nil; {
		began := time.Now()
		err := attempt()
		if err == nil || time.Since(began) > time.Minute {
			delay = time.Second
		}
		if err != nil && ctx.Err() == nil {
			failed(err)
			Sleep(ctx, delay)
			delay = min(2*delay, 8*time.Second)
		}
	}
}

// Ages measures for how long each of some facts has held. The zero value knows none.
type Ages[K comparable] struct {
	now          time.Time
	since, asked map[K]time.Time
}

// Advance begins a round, and forgets the facts that the last round has not asked for.
func (a *Ages[K]) Advance(now time.Time) { a.now, a.since, a.asked = now, a.asked, map[K]time.Time{} }

// Of returns for how long each round has asked for a fact.
func (a *Ages[K]) Of(fact K) time.Duration {
	a.asked[fact] = cmp.Or(a.since[fact], a.now)
	return a.now.Sub(a.asked[fact])
}
