// Package idle keeps daemons small that have nothing to do.
package idle

import (
	"context"
	"runtime"
	"runtime/debug"
	"time"
)

const (
	often = 5 * time.Second
	quiet = 1 << 20 // bytes that a process at rest allocates in that time
)

// Tend gives memory back whenever the process comes to rest, until the context ends.
func Tend(ctx context.Context) {
	tend(ctx, debug.FreeOSMemory)
}

func tend(ctx context.Context, rest func()) {
	tick := time.NewTicker(often)
	defer tick.Stop()
	for before, rested := uint64(0), false; ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		var now runtime.MemStats
		runtime.ReadMemStats(&now)
		resting := now.TotalAlloc-before < quiet
		if before = now.TotalAlloc; resting && !rested {
			rest()
		}
		rested = resting
	}
}
