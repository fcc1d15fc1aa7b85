package daemon

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cadence"
)

// Go lets garbage grow as large as what is in use before it collects, and gives memory back
// slowly. In a store most of the memory is keys that stay, so both would double it.
const (
	slack = 64 << 20 // bytes of garbage that are always allowed
	quiet = 1 << 20  // bytes that a member without requests uses in a second
)

// loading has nothing looked for while the store is read, which makes hardly any garbage.
func loading() { collectAt(-1) }

func collectAt(percent int) {
	if os.Getenv("GOGC") == "" { // or the operator knows better
		debug.SetGCPercent(percent)
	}
}

// tend keeps the memory of the process near what it needs, until the context ends.
func tend(ctx context.Context) {
	const live, used, free, allocated = 0, 1, 2, 3
	sample := []metrics.Sample{
		live: {Name: "/gc/heap/live:bytes"}, used: {Name: "/memory/classes/heap/objects:bytes"},
		free: {Name: "/memory/classes/heap/free:bytes"}, allocated: {Name: "/gc/heap/allocs:bytes"},
	}
	get := func(i int) int { return int(sample[i].Value.Uint64()) }
	percent, before, trimmed := 0, 0, false
	for {
		metrics.Read(sample)
		if now := min(400, max(25, 100*slack/max(get(live), 1))); now != percent {
			percent = now
			collectAt(percent)
		}
		resting := get(allocated)-before < quiet
		before = get(allocated)
		if !resting {
			trimmed = false
		} else if excess := get(used) + get(free) - get(live); !trimmed && excess > max(get(live)/8, quiet) {
			debug.FreeOSMemory()
			trimmed = true
		}
		select {
		case <-cadence.Next(time.Second):
		case <-ctx.Done():
			return
		}
	}
}
