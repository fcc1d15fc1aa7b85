package engine

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/mount"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/hostpath"
)

// makeVolumes makes the volumes of a container that are not there yet. The container is noted
// by then: an engine that was killed has left no volume that nobody knows.
func (e *Engine) makeVolumes(r *Record) error {
	for _, p := range r.Mounts {
		if p.Type != mount.TypeVolume {
			continue
		}
		o := volumeOptions(r, p.Destination)
		if r.unnamed(p) {
			o.Labels = Unnamed(o.Labels)
		}
		var driver map[string]string
		if o.DriverConfig != nil {
			driver = o.DriverConfig.Options
		}
		_, missing := e.Volumes.Find(p.Name)
		if _, err := e.Volumes.Create(p.Name, driver, o.Labels); err != nil {
			return err
		}
		if missing != nil {
			e.Events.Tell(events.VolumeEventType, events.ActionCreate, p.Name, map[string]string{"driver": "local"})
		}
	}
	return nil
}

// anonymous marks a volume that was created without a name.
const anonymous = "com.docker.volume.anonymous"

// Unnamed returns the labels of a volume with that mark.
func Unnamed(labels map[string]string) map[string]string { return with(labels, anonymous, "") }

// mountVolumes makes a container's volumes ready, and fills those that fillVolumes has not.
func (e *Engine) mountVolumes(r *Record) error {
	if err := e.makeVolumes(r); err != nil {
		return err
	}
	for _, p := range r.Mounts {
		isMade := makesSource(r, p.Destination) || p.Source == hostpath.Timezone
		if p.Type == mount.TypeBind && isMade {
			if err := makeBindSource(p.Source); err != nil {
				return err
			}
			continue
		}
		if p.Type == mount.TypeImage {
			if err := e.mountImage(r.ID, p); err != nil {
				return fmt.Errorf("cannot mount an image at %s: %w", p.Destination, err)
			}
			continue
		}
		if p.Type != mount.TypeVolume {
			continue
		}
		dir, err := e.Volumes.Mount(p.Name, e.inUse(p.Name, r.ID))
		if err != nil {
			return err
		}
		e.tellVolume(events.ActionMount, r, p)
		if part := r.Parts[p.Destination]; part != "" {
			place := e.partPath(r.ID, p.Destination)
			if err := bindPart(dir, part, place); err != nil {
				return fmt.Errorf("cannot mount %s of the volume %s: %w", part, p.Name, err)
			}
			dir = place
		}
		if err := e.fill(r, p, e.rootfs(r.ID), dir, r.unshift()); err != nil {
			return err
		}
	}
	return nil
}

// unmountVolumes follows clean. It unmounts the disks and shares that no other container has, so that
// they can be checked or unplugged. A server that hangs delays it only for a while.
func (e *Engine) unmountVolumes(r *Record) {
	const patience = 10 * time.Second
	if len(r.Mounts) == 0 {
		return
	}
	done, mounts, log := make(chan struct{}), r.Mounts, e.config.Log.WithField("container", r.ID)
	go func() {
		defer close(done)
		for _, p := range mounts {
			if p.Type != mount.TypeVolume || len(e.unreadableUsers(p.Name)) > 0 { // one of those may be running
				continue
			}
			err := e.Volumes.Unmount(p.Name, func() bool { return e.inUse(p.Name, "") })
			if err != nil && !errdefs.IsNotFound(err) {
				log.WithError(err).WithField("volume", p.Name).Warn("cannot unmount the volume")
			}
		}
	}()
	select {
	case <-done:
	case <-time.After(patience):
	}
}

func (e *Engine) tellVolume(action events.Action, r *Record, p container.MountPoint) {
	e.Events.Tell(events.VolumeEventType, action, p.Name, map[string]string{"container": r.ID, "destination": p.Destination, "driver": "local", "read/write": strconv.FormatBool(p.RW)})
}

// inUse says whether another container has a volume that runs, or is about to.
func (e *Engine) inUse(volume, but string) bool {
	return slices.ContainsFunc(e.users(volume), func(c *Container) bool {
		id := c.Record().ID
		return id != but && unix.Access(e.run(id), 0) == nil
	})
}
