package engine

import (
	"fmt"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/network"
)

// An upgrade of an application retires the containers that it replaces, so that they can come back with their own files
// if it fails. See docs/adr/0213-transactions.md.

// Retire frees the name of a stopped container, and leaves the container out of lists and prunes. It keeps its files, its
// image and its volumes. Retire may be repeated.
func (e *Engine) Retire(c *Container) error {
	c.work.Lock()
	defer c.work.Unlock()
	r := c.Record()
	if r.IsRetired() {
		return nil
	}
	if !r.idle() {
		return errdefs.ErrConflict.WithMessage("cannot retire the container " + r.Name + ": it is " + string(r.Status))
	}
	return e.renameWith(c, fmt.Sprintf("retired-%.12s-%s", r.ID, r.Name), e.update, func(to *Record) {
		to.FormerName, to.Stopped = r.Name, true
	})
}

// Unretire undoes Retire, also on a full disk. If another container has taken the former name, that one keeps it.
func (e *Engine) Unretire(c *Container) error {
	c.work.Lock()
	defer c.work.Unlock()
	r := c.Record()
	if !r.IsRetired() {
		return nil
	}
	networks := map[string]*network.EndpointSettings{}
	for name, settings := range r.Networks { // without their IDs, because a network may have been created again
		networks[name] = wanted(settings)
		networks[name].MacAddress = r.MACs[name]
	}
	comeBack := func(to *Record) { to.FormerName, to.Networks = "", networks }
	err := e.renameWith(c, r.FormerName, e.insist, comeBack)
	if errdefs.IsConflict(err) {
		return e.insist(c, comeBack)
	}
	return err
}

// IsRetired reports whether the container is between Retire and Unretire. One that somebody has started by its ID is not.
func (r *Record) IsRetired() bool { return r.FormerName != "" && !r.active() }
