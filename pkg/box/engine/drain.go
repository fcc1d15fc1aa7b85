package engine

import (
	"cmp"
	"context"
	"os"

	"github.com/corebox-os/corebox/pkg/base/drainer"
)

// DrainByNoded is the Config.Drain of a node. In a cluster, it takes the container's services out
// of DNS and templates and waits for their clients; elsewhere it returns at once.
func DrainByNoded(ctx context.Context, container string) error {
	root := cmp.Or(os.Getenv("COREBOX_ROOT"), "/") // tests run several nodes on one host
	return drainer.Client{Root: root}.Stopping(ctx, container)
}

// drain lets a container's clients turn elsewhere, and reports whether it has exited meanwhile.
// The caller holds work. At a shutdown, the whole node was drained before.
func (e *Engine) drain(c *Container) (exited bool) {
	before := c.Record()
	if e.config.Drain == nil || e.ending.Load() {
		return false
	}
	ctx, cancel := context.WithCancel(e.ctx)
	defer cancel()
	go c.cancelIfUrgent(ctx, cancel)
	if err := e.config.Drain(ctx, before.ID); err != nil && ctx.Err() == nil {
		e.config.Log.WithError(err).WithField("container", before.ID).Warn("cannot withdraw the container's services before it stops")
	}
	now := c.Record()
	return !now.Running()
}
