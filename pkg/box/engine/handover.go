package engine

import (
	"context"
	"time"

	"github.com/moby/moby/api/types/events"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/hostport"
	group "github.com/corebox-os/corebox/pkg/model/project"
)

// ActionHandOver is the event of a container whose traffic has passed to its successor.
const ActionHandOver events.Action = "handover"

// proxyDelay is how long a proxy may take to act on an event. Traefik applies one change in two seconds by default.
const proxyDelay = 3 * time.Second

// NoteProxy says that a proxy takes its routes from the events, until gone is called.
func (e *Engine) NoteProxy() (gone func()) {
	e.proxies.Add(1)
	return func() { e.proxies.Add(-1) }
}

// passOn is handOver for a stop. Until the proxies have turned to the successor, which may listen
// on another port, they still reach the container. The caller holds work.
func (e *Engine) passOn(c *Container, timeout time.Duration) bool {
	r := c.Record()
	if e.proxies.Load() == 0 || timeout == 0 {
		return e.handOver(&r)
	}
	end := e.Networks.Linger(r.ID)
	defer end()
	if !e.handOver(&r) {
		return false
	}
	ctx, cancel := context.WithTimeout(e.ctx, proxyDelay)
	defer cancel()
	c.awaitUrgent(ctx)
	return true
}

// handOver gives a container's traffic to its successor, if it has one, and reports whether it has.
func (e *Engine) handOver(r *Record) bool {
	handedOver, err := e.Networks.Retire(r.ID)
	if err != nil {
		e.config.Log.WithError(err).WithField("container", r.ID).Error("cannot hand over the container's ports")
	}
	if handedOver {
		e.Events.Container(ActionHandOver, r, nil)
	}
	return handedOver
}

// setReady says whether a container has passed its health check since it started. That matters only with start-first.
func (e *Engine) setReady(r *Record, ready bool) {
	if r.Host.Annotations[group.StartFirstAnnotation] == "" || healthCommand(r) == nil {
		return
	}
	if err := e.Networks.SetReady(r.ID, ready); err != nil {
		e.config.Log.WithError(err).WithField("container", r.ID).Error("cannot update container DNS")
	}
}

// finishConnections waits until a container has no clients, for at most limit. It reports whether
// the container has exited meanwhile. The caller holds work.
func (e *Engine) finishConnections(c *Container, limit time.Duration) (exited bool) {
	const (
		first    = time.Second // for a client that has just resolved its name
		interval = 200 * time.Millisecond
	)
	ctx, cancel := context.WithTimeout(e.ctx, limit)
	defer cancel()
	go c.cancelIfUrgent(ctx, cancel)
	for pause := first; ; pause = interval {
		clock.Sleep(ctx, pause)
		r := c.Record()
		if !r.Running() || ctx.Err() != nil || !hostport.HasClients(r.PID) {
			return !r.Running()
		}
	}
}
