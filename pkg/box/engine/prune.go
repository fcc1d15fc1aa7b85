package engine

import (
	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
)

// PruneContainers removes the stopped containers for which wanted is true. Their volumes stay.
func (e *Engine) PruneContainers(wanted func(*Record) bool) (container.PruneReport, error) {
	report := container.PruneReport{ContainersDeleted: []string{}}
	for _, c := range e.List() {
		if r := c.Record(); !r.idle() || r.IsRetired() || !wanted(&r) { // without waiting for one that is being stopped
			continue
		}
		if err := e.pruneContainer(c, &report); err != nil {
			return report, err
		}
	}
	return report, nil
}

// idle reports whether a container is stopped, and not just for a migration.
func (r *Record) idle() bool { return !r.active() && r.Departure == nil && len(r.Arriving) == 0 }

func (e *Engine) pruneContainer(c *Container, report *container.PruneReport) error {
	c.work.Lock()
	defer c.work.Unlock()
	r := c.Record()
	if c.removed || !r.idle() || r.IsRetired() {
		return nil
	}
	size := Size(e.upper(r.ID))
	if err := e.remove(c, false); err != nil {
		return err
	}
	report.ContainersDeleted = append(report.ContainersDeleted, r.ID)
	report.SpaceReclaimed += uint64(size)
	return nil
}

// NeededNetworks returns the IDs of the predefined networks, and those of containers, running or not.
func (e *Engine) NeededNetworks() map[string]bool {
	names := map[string]bool{network.NetworkBridge: true, network.NetworkHost: true, network.NetworkNone: true}
	for _, c := range e.List() {
		for name := range c.Record().Networks { // NetworkMode stays after a disconnect, and no start reads it
			names[name] = true
		}
	}
	needed := map[string]bool{}
	for name := range names {
		if n, err := e.Networks.Find(name); err == nil {
			needed[n.ID] = true
		}
	}
	return needed
}

// PruneNetworks removes the networks that are not needed, and for which wanted is true. It returns
// them, also with an error.
func (e *Engine) PruneNetworks(wanted func(*network.Network) bool) (removed []*network.Network, err error) {
	e.deleting.Lock()
	defer e.deleting.Unlock()
	needed := e.NeededNetworks()
	for _, n := range e.Networks.List() {
		if n.ConfigOnly || needed[n.ID] || e.hasUnreadableMember(n) || !wanted(n) {
			continue
		}
		_, err := e.Networks.Remove(n.ID)
		joined := errdefs.IsPermissionDenied(err) // by a running container, whose record will say so
		if joined || errdefs.IsNotFound(err) {
			continue
		}
		if err != nil {
			return removed, err
		}
		removed = append(removed, n)
	}
	return removed, nil
}
