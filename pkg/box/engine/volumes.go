package engine

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/mount"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/archive"
)

// makeVolumes makes the volumes of a container that are not there yet. The container is noted
// by then: an engine that was killed has left no volume that nobody knows.
func (e *Engine) makeVolumes(r *Record) error {
	for _, p := range r.Mounts {
		if p.Type != mount.TypeVolume {
			continue
		}
		o := volumeOptions(r, p.Destination)
		if IsID(p.Name) {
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

// anonymous marks a volume that nobody has named: it goes with its container if that is asked
// for.
const anonymous = "com.docker.volume.anonymous"

// Unnamed returns the labels of a volume with that mark.
func Unnamed(labels map[string]string) map[string]string { return with(labels, anonymous, "") }

// removeVolumes removes the volumes that only a container had and nobody has named.
func (e *Engine) removeVolumes(r *Record) error {
	for _, p := range r.Mounts {
		if p.Type != mount.TypeVolume {
			continue
		}
		v, err := e.Volumes.Find(p.Name)
		if errdefs.IsNotFound(err) || err == nil && (!Anonymous(v) || e.needed(p.Name, r.ID)) {
			continue
		}
		if err != nil {
			return err
		}
		if err := e.Volumes.Remove(p.Name); err != nil {
			return err
		}
	}
	return nil
}

// needed says whether a container other than one has a volume, or may have it.
func (e *Engine) needed(volume, but string) bool {
	return len(e.Unreadable()) > 0 || slices.ContainsFunc(e.List(), func(c *Container) bool {
		r := c.Record()
		return r.ID != but && slices.ContainsFunc(r.Mounts, func(p container.MountPoint) bool { return p.Name == volume })
	})
}

// mountVolumes makes a container's volumes ready, and puts into those that are still empty
// what the image has at their place.
func (e *Engine) mountVolumes(r *Record) error {
	if err := e.makeVolumes(r); err != nil {
		return err
	}
	for _, p := range r.Mounts {
		if p.Type == mount.TypeBind && makesSource(r, p.Destination) {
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
		if strings.Contains(p.Mode, "nocopy") || volumeOptions(r, p.Destination).NoCopy {
			continue
		}
		if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
			continue
		}
		if err := e.fill(r, p.Destination, dir); err != nil {
			return fmt.Errorf("cannot copy the image's %s to the volume %s: %w", p.Destination, p.Name, err)
		}
	}
	return nil
}

func (e *Engine) tellVolume(action events.Action, r *Record, p container.MountPoint) {
	e.Events.Tell(events.VolumeEventType, action, p.Name, map[string]string{"container": r.ID, "destination": p.Destination, "driver": "local", "read/write": strconv.FormatBool(p.RW)})
}

// fill copies a folder of a mounted container to an empty volume.
func (e *Engine) fill(r *Record, from, to string) error {
	read, write := io.Pipe()
	go func() {
		write.CloseWithError(Within(e.rootfs(r.ID), nil, func() error {
			if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
				return tar.NewWriter(write).Close()
			}
			return archive.Pack(write, from+"/.", ".", r.unshift()) // what a link leads to
		}))
	}()
	err := archive.Unpack(to, read)
	read.CloseWithError(err)
	return err
}

// inUse says whether another container has a volume that runs, or is about to.
func (e *Engine) inUse(volume, but string) bool {
	return slices.ContainsFunc(e.List(), func(c *Container) bool {
		r := c.Record()
		has := slices.ContainsFunc(r.Mounts, func(p container.MountPoint) bool { return p.Name == volume })
		return has && r.ID != but && unix.Access(e.run(r.ID), 0) == nil
	})
}
