package repository

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// This file notices that restic waits for its destination. restic is silent about a request without a response for five
// minutes, and prints no progress while it reads an index or a large file. Its container's counters tell those apart.

const (
	sampleInterval = 5 * time.Second
	// idleSamples is how many samples in a row have to show no work.
	idleSamples = 6
)

// showsWork is false for the few requests that restic repeats.
func showsWork(before, now state.Activity) bool {
	return now.CPU-before.CPU > sampleInterval/250 || now.Bytes > before.Bytes+64<<10
}

// watchWork calls OnIdle until stop has returned. It takes the cause of restic's first retry, which may be nil.
func (r *Repository) watchWork(ctx context.Context, id string, retried *atomic.Pointer[string]) (stop func()) {
	if r.OnIdle == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		var before state.Activity
		host, idle := r.Op.Host(), 0
		for samples := 0; ctx.Err() == nil; samples++ {
			host.Sleep(ctx, sampleInterval)
			now, err := host.Activity(ctx, &state.Container{ID: id})
			switch {
			case err != nil, samples == 0: // it has exited, or has only opened the repository
			case showsWork(before, now):
				idle = 0
				r.OnIdle("")
			default:
				idle++
			}
			before = now
			if idle == idleSamples {
				r.OnIdle(causeOfWait(retried.Load()))
			}
		}
	})
	return func() {
		cancel()
		watcher.Wait()
	}
}

func causeOfWait(retried *string) string {
	if retried == nil {
		return "it does not respond"
	}
	return *retried
}
