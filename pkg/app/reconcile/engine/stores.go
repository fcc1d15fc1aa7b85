package engine

import (
	"context"
	"sync"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/clock"
)

// StopStore gives the engine a long grace period, and kills an idle container itself when the container's own is over.
func (e *Engine) StopStore(ctx context.Context, c *state.Container, limit time.Duration) error {
	found, err := e.Engine.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil {
		return unlessGone(err)
	}
	grace := 10 * time.Second // Docker's default
	if seconds := found.Container.Config.StopTimeout; seconds != nil {
		grace = time.Duration(*seconds) * time.Second
	}
	if grace < 0 || grace >= limit {
		return e.Stop(ctx, c)
	}
	stopping, stopped := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { e.killWhenIdle(stopping, c, grace) })
	_, err = e.Engine.ContainerStop(ctx, c.ID, client.ContainerStopOptions{Timeout: new(int(limit.Seconds()))})
	stopped()
	watcher.Wait()
	if err != nil {
		return unlessGone(err)
	}
	return e.Stop(ctx, c) // for its journals
}

func (e *Engine) killWhenIdle(ctx context.Context, c *state.Container, grace time.Duration) {
	const interval = 3 * time.Second
	if !clock.Sleep(ctx, max(grace-interval, 0)) {
		return
	}
	before, _ := e.Activity(ctx, c) // then it seems to work for one more interval
	for clock.Sleep(ctx, interval) {
		now, err := e.Activity(ctx, c)
		if err == nil && !health.IsSaving(before, now, interval) {
			_, _ = e.Engine.ContainerKill(ctx, c.ID, client.ContainerKillOptions{Signal: "KILL"}) // it may just have exited
			return
		}
		before = now
	}
}
