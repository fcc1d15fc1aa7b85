package engine

import (
	"context"
	"time"

	"github.com/corebox-os/corebox/pkg/internal/box/hostport"
)

// handOver gives a container's traffic to its successor, if it has one, and reports whether it has.
func (e *Engine) handOver(r *Record) bool {
	handedOver, err := e.Networks.Retire(r.ID)
	if err != nil {
		e.config.Log.WithError(err).WithField("container", r.ID).Error("cannot hand over the container's ports")
	}
	return handedOver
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
	go func() {
		c.awaitUrgent(ctx)
		cancel()
	}()
	for pause := first; ; pause = interval {
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
		r := c.Record()
		if !r.Running() || ctx.Err() != nil || !hostport.HasClients(r.PID) {
			return !r.Running()
		}
	}
}
