package engine

import (
	"context"
	"time"

	"github.com/moby/moby/api/types/container"
)

// This file completes the creations and removals that a kill of the engine has cut short.

// A pendingRemoval is stored BEFORE a container loses its first file.
type pendingRemoval struct {
	Volumes bool
	// StartedAt is the container's. After a fallback, an earlier release may start it again, and then it stays.
	StartedAt time.Time
}

// remove removes a container that does not run. The caller holds work.
func (e *Engine) remove(c *Container, volumes bool) error {
	r := c.Record()
	goesAnyway := r.More.Fleeting || r.Host.AutoRemove && r.Status == container.StateExited
	if c.removed || goesAnyway {
		return e.erase(c, volumes)
	}
	_ = e.update(c, func(r *Record) { r.Removing = &pendingRemoval{volumes, r.StartedAt} }) // on a full disk, erase makes room
	err := e.erase(c, volumes)
	if err != nil {
		_ = e.insist(c, func(r *Record) { r.Removing = nil }) // it fails if the record is gone after all
	}
	return err
}

// resumeRemoval reports whether a container was being removed. If that takes long or fails, it goes on in the background.
func (e *Engine) resumeRemoval(c *Container) bool {
	r := c.Record()
	if r.Removing == nil || !r.Removing.StartedAt.Equal(r.StartedAt) {
		return false
	}
	_ = e.insist(c, func(r *Record) { r.Status = container.StateRemoving }) // it fails if somebody was quicker
	first, tried := context.WithTimeout(e.ctx, healTime)
	defer tried()
	e.retry("the removed container "+r.ID, func() error {
		defer tried()
		c.work.Lock()
		defer c.work.Unlock()
		return e.erase(c, r.Removing.Volumes)
	})
	<-first.Done()
	return true
}

// resumeCreation makes the volumes that a new container still lacks. Its start fills them.
func (e *Engine) resumeCreation(r *Record) {
	if r.Status == container.StateCreated && !r.Filled && len(r.Arriving) == 0 {
		_ = e.makeVolumes(r) // its start tries again, and says why not
	}
}
