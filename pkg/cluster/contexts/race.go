package contexts

import (
	"context"
	"time"
)

// headStart is how long an address is tried alone.
const headStart = 500 * time.Millisecond

// race starts each attempt when an earlier one has failed, or after delay. It returns the first
// success and discards the others, or else it returns the errors in the order of the attempts.
func race[T any](ctx context.Context, delay time.Duration, discard func(T), attempts ...func(context.Context) (T, error)) (winner T, failures []error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	values, failures := make([]T, len(attempts)), make([]error, len(attempts))
	ended := make(chan int)
	started, running, won := 0, 0, false
	for {
		if !won && started < len(attempts) {
			go func(i int) {
				values[i], failures[i] = attempts[i](ctx)
				ended <- i
			}(started)
			started++
			running++
		}
		if running == 0 && won {
			return winner, nil
		}
		if running == 0 {
			return winner, failures
		}
		select {
		case <-time.After(delay):
		case i := <-ended:
			running--
			switch {
			case failures[i] != nil:
			case won:
				discard(values[i])
			default:
				winner, won = values[i], true
				cancel()
			}
		}
	}
}
