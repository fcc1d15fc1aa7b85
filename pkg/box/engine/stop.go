package engine

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
)

// forever is the timeout of a stop that never kills.
const forever = time.Duration(math.MaxInt64)

// timeout returns how long the container has to exit after its stop signal.
func (how Halt) timeout(r *Record) time.Duration {
	limit := patience
	if seconds := r.Config.StopTimeout; seconds != nil {
		limit = time.Duration(*seconds) * time.Second
	}
	if how.Wait != nil {
		limit = *how.Wait
	}
	if limit < 0 {
		return forever
	}
	return limit
}

// A stopRequest is a stop, restart or forced removal that has not returned. Only one at a time has the
// container's work, and it kills the container when the time of ANY of them is up.
type stopRequest struct {
	since   time.Time
	timeout time.Duration
}

// lockToStop takes a container's work, and shortens a stop that has it to timeout.
func (c *Container) lockToStop(timeout time.Duration) (unlock func()) {
	request := &stopRequest{time.Now(), timeout}
	c.mu.Lock()
	c.stops = append(c.stops, request)
	c.tell()
	c.mu.Unlock()
	c.work.Lock()
	return func() {
		c.mu.Lock()
		c.stops = slices.DeleteFunc(c.stops, func(other *stopRequest) bool { return other == request })
		c.mu.Unlock()
		c.work.Unlock()
	}
}

// Stop asks a container to end, and kills it when it has not in time.
func (e *Engine) Stop(c *Container, how Halt) error {
	r := c.Record()
	defer c.lockToStop(how.timeout(&r))()
	err := e.stop(c, how)
	if errdefs.IsNotModified(err) && r.active() { // it has ended while this request waited
		return nil
	}
	return err
}

func (e *Engine) stop(c *Container, how Halt) error {
	r := c.Record()
	if !r.active() {
		return errdefs.ErrNotModified
	}
	if noted, err := e.halt(c); err != nil || !noted.Running() {
		return err
	}
	timeout := how.timeout(&r)
	handedOver := e.passOn(c, timeout)
	if timeout != 0 && e.drain(c) {
		return nil
	}
	if handedOver && e.finishConnections(c, timeout) {
		return nil
	}
	timeout = e.preStop(c, timeout)
	exited := false
	if err := e.send(&r, cmp.Or(how.Signal, stopSignal(&r))); err == nil {
		if r.Status == container.StatePaused {
			_ = e.runtime.Thaw(r.ID) // or it is killed
		}
		exited = c.awaitExit(e.ctx, timeout)
	}
	if !exited && e.ctx.Err() != nil { // its time is not up
		return errClosed
	}
	if !exited {
		if err := e.kill(c); err != nil {
			return err
		}
	}
	e.Events.Container("stop", &r, nil)
	return nil
}

// awaitExit is called right after the stop signal. It reports whether the container has exited in time.
func (c *Container) awaitExit(ctx context.Context, timeout time.Duration) bool {
	signalled := time.Now()
	for {
		c.mu.Lock()
		active, changed := c.record.active(), c.changed
		left := timeout - time.Since(signalled)
		for _, request := range c.stops {
			left = min(left, request.timeout-min(time.Since(request.since), time.Since(signalled)))
		}
		c.mu.Unlock()
		if !active {
			return true
		}
		select {
		case <-changed:
		case <-time.After(left):
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// awaitUrgent returns when a request wants the container killed at once, or ctx ends.
func (c *Container) awaitUrgent(ctx context.Context) {
	c.await(ctx, func() bool {
		return slices.ContainsFunc(c.stops, func(request *stopRequest) bool { return request.timeout == 0 })
	})
}

// ShutdownTime returns the longest stop timeout that Shutdown would wait for.
func (e *Engine) ShutdownTime() (longest time.Duration) {
	for _, c := range e.List() {
		c.mu.Lock()
		if c.record.Running() {
			longest = max(longest, Halt{}.timeout(&c.record))
		}
		for _, request := range c.stops {
			longest = max(longest, request.timeout)
		}
		c.mu.Unlock()
	}
	return longest
}

// Shutdown stops all containers because the machine ends. Those whose policy says so start
// again with it, as if nobody had stopped them. A stop that is under way keeps its timeout.
func (e *Engine) Shutdown() {
	e.ending.Store(true)
	var all sync.WaitGroup
	for _, c := range e.List() {
		if r := c.Record(); !r.Running() {
			continue
		}
		all.Go(func() {
			c.work.Lock()
			defer c.work.Unlock()
			if err := e.stop(c, Halt{}); err != nil && !errdefs.IsNotModified(err) {
				e.config.Log.WithError(err).WithField("container", c.Record().ID).Error("cannot stop the container")
			}
		})
	}
	all.Wait()
}

// Restart stops a container if it runs, and starts it.
func (e *Engine) Restart(c *Container, how Halt) error {
	r := c.Record()
	defer c.lockToStop(how.timeout(&r))()
	if err := e.stop(c, how); err != nil && !errdefs.IsNotModified(err) {
		return err
	}
	if err := e.start(c); err != nil {
		return err
	}
	r = c.Record()
	e.Events.Container("restart", &r, nil)
	return nil
}

// cancelIfUrgent ends ctx when a request wants the container killed at once.
func (c *Container) cancelIfUrgent(ctx context.Context, cancel context.CancelFunc) {
	c.awaitUrgent(ctx)
	cancel()
}
