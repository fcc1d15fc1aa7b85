package engine

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/box/image/layer"
)

// A Departure is a container's way to another machine. Meanwhile nothing starts it here.
// Package move says what is done when.
type Departure struct {
	To      string
	Run     bool // it ran, and has to run again, here or there
	Decided bool // the other side may have it: only it can say whether this one is still the one

	Transfer string `json:",omitempty"` // with Decided: the ID under which the other side has it
}

// PinSettings refuses changes to a container's name, limits and networks until unpin is called.
// A migration sends them first, while the container still runs, so a later change would be lost.
func (e *Engine) PinSettings(c *Container, to string) (unpin func()) {
	c.work.Lock()
	defer c.work.Unlock()
	e.mu.Lock() // under which Rename checks
	defer e.mu.Unlock()
	c.destination.Store(&to)
	return func() { c.destination.Store(nil) }
}

// checkUnpinned refuses to change settings that another host has, or may have.
func (c *Container) checkUnpinned() error {
	r := c.Record()
	if to := c.destination.Load(); to != nil {
		return errdefs.ErrConflict.WithMessage(fmt.Sprintf("container %s is being migrated to %s; change it there afterwards", r.Name, *to))
	}
	return departing(&r)
}

// Depart stops a container that is to go to another machine; live saves its processes, so that
// they go on from there. One that is on its way already stays as it is.
func (e *Engine) Depart(c *Container, to string, live bool) error {
	c.work.Lock()
	defer c.work.Unlock()
	r := c.Record()
	if r.Departure != nil && r.Departure.Decided {
		return nil
	}
	run := r.Running() || r.Status == container.StateRestarting || r.Departure != nil && r.Departure.Run
	if err := e.update(c, func(r *Record) { r.Departure = &Departure{To: to, Run: run} }); err != nil {
		return err
	}
	var err error
	if live && r.Running() {
		err = e.save(c)
	} else if err = e.stop(c, Halt{}); errdefs.IsNotModified(err) {
		err = nil
	}
	if err == nil && r.fleeting() { // now it has to outlast a power cut, for it may have to stay
		err = atomicfile.SyncAll(e.dir(r.ID))
	}
	if err != nil {
		return errors.Join(err, e.stay(c))
	}
	return nil
}

// DecideTransfer notes that the other side may have the container from now on.
func (e *Engine) DecideTransfer(c *Container, transfer string) error {
	c.work.Lock()
	defer c.work.Unlock()
	d := c.Record().Departure
	if d == nil {
		return errors.New("the migration was aborted")
	}
	return e.update(c, func(r *Record) { r.Departure = &Departure{To: d.To, Run: d.Run, Decided: true, Transfer: transfer} })
}

// PackOwn makes a blob of what a container has changed, as a layer for its Place. Unlike those of
// Commit the files belong to the machine's users.
func (e *Engine) PackOwn(c *Container) (v1.Hash, error) {
	digest, _, err := e.packOwn(c.Record().ID, func(w io.Writer) error { return layer.PackSparse(w, "/") })
	return digest, err
}

// PackFolder makes a blob of a folder, as an archive.
func (e *Engine) PackFolder(dir string) (v1.Hash, error) {
	digest, _, err := e.pack(dir, func(w io.Writer) error { return archive.PackSparse(w, "/", ".") })
	return digest, err
}

// Stay ends a departure, and starts the container if it ran before.
func (e *Engine) Stay(c *Container) error {
	c.work.Lock()
	defer c.work.Unlock()
	return e.stay(c)
}

func (e *Engine) stay(c *Container) error {
	d := c.Record().Departure
	if d == nil {
		return nil
	}
	if err := e.update(c, func(r *Record) { r.Departure = nil }); err != nil {
		return err
	}
	r := c.Record()
	if !d.Run || r.Running() {
		return nil
	}
	err := e.start(c)
	if err != nil && e.isSaved(r.ID) { // better from its beginning than not at all
		err = errors.Join(err, os.RemoveAll(e.Saved(r.ID)), e.start(c))
	}
	return err
}

// Gone removes a container that another machine has, with the volumes that went with it.
func (e *Engine) Gone(c *Container) error {
	r := c.Record()
	if err := e.Remove(c, Removal{Volumes: true}); err != nil {
		return err
	}
	return e.removeUnused(r.mounted(mount.TypeVolume))
}

// departing refuses to start a container that is on its way.
func departing(r *Record) error {
	if r.Departure == nil {
		return nil
	}
	return errdefs.ErrConflict.WithMessage(fmt.Sprintf("container %s is being migrated to %s; run 'box migrate' again to finish", r.Name, r.Departure.To))
}

// Shares returns the name of another container that has one of the volumes of this one, or "".
func (e *Engine) Shares(r *Record) string {
	for _, p := range r.Mounts {
		if p.Type != mount.TypeVolume {
			continue
		}
		for _, c := range e.users(p.Name) {
			if other := c.Record(); other.ID != r.ID {
				return other.Name
			}
		}
	}
	return ""
}

// Suits says what a container of another machine would miss here, or collide with. Its image and
// its volumes come with it.
func (e *Engine) Suits(r *Record) error {
	if err := checkName(r.Name); err != nil {
		return err
	}
	if _, err := e.Find("/" + r.Name); err == nil {
		return fmt.Errorf("a container named %s exists; rename one of them, or clone with --name", r.Name)
	}
	for _, p := range r.Mounts {
		if err := e.suitsMount(p); err != nil {
			return err
		}
	}
	for _, d := range r.Host.Devices {
		if _, err := os.Stat(d.PathOnHost); err != nil && !r.Host.Privileged { // which starts without it
			return fmt.Errorf("there is no device %s", d.PathOnHost)
		}
	}
	for name := range r.Networks {
		if _, err := e.Networks.Find(name); err != nil {
			return fmt.Errorf("there is no network %s; create it with 'box network create'", name)
		}
	}
	resolved := *r
	resolved.Host, _ = e.resolveShared(r)
	for _, other := range resolved.others() {
		if _, err := e.Find(other); err != nil {
			return fmt.Errorf("it cannot start without the container %s; migrate that one first", other)
		}
	}
	return nil
}

func (e *Engine) suitsMount(p container.MountPoint) error {
	switch p.Type {
	case mount.TypeVolume:
		if _, err := e.Volumes.Find(p.Name); !errdefs.IsNotFound(err) {
			return errors.Join(err, fmt.Errorf("a volume named %s exists", p.Name))
		}
	case mount.TypeBind:
		if _, err := os.Stat(p.Source); err != nil {
			return fmt.Errorf("there is no %s to mount at %s; bind mounts are not migrated: copy it first", p.Source, p.Destination)
		}
	case mount.TypeImage:
		if _, err := e.Images.Find(p.Name); err != nil {
			return fmt.Errorf("there is no image %s to mount at %s; pull or load it first", p.Name, p.Destination)
		}
	}
	return nil
}

// Place returns an empty folder for what a container that arrives has changed of its image. It
// is gone when the engine starts and there is no such container.
func (e *Engine) Place(id string) (string, error) {
	if err := e.Displace(id); err != nil {
		return "", err
	}
	if err := os.MkdirAll(e.dir(id), 0o710); err != nil {
		return "", err
	}
	return e.upper(id), errors.Join(os.WriteFile(e.placeMark(id), nil, 0o600), os.Mkdir(e.upper(id), 0o755))
}

// placeMark tells a Place from the folder of a container whose record was lost.
func (e *Engine) placeMark(id string) string { return filepath.Join(e.dir(id), "arriving") }

// Displace removes the Place of a container that did not arrive. It fails if the directory is that
// of a container here, readable or not.
func (e *Engine) Displace(id string) error {
	e.mu.Lock()
	err := e.checkUnreadable(id)
	if e.containers[id] != nil {
		err = errdefs.ErrConflict.WithMessage("container " + id + " exists")
	}
	e.mu.Unlock()
	if err != nil {
		return err
	}
	return os.RemoveAll(e.dir(id))
}

// An IncomingVolume is one that is in a folder which volume.Store.Incoming made.
type IncomingVolume struct{ Folder, Name string }

// Arrive takes a container over whose files are in its Place. From the moment that its record is
// written it is here, with its volumes: a new engine finishes what this one does not.
func (e *Engine) Arrive(r Record, volumes []IncomingVolume) (*Container, error) {
	r.Departure, r.PID, r.Shim, r.Ports, r.Status, r.Stopped = nil, 0, 0, nil, container.StateExited, true
	if r.StartedAt.IsZero() {
		r.Status = container.StateCreated
	}
	r.Arrived, r.Arriving, r.Mounts, r.Networks = true, volumes, slices.Clone(r.Mounts), unplugged(&r)
	c := &Container{changed: make(chan struct{})}
	c.work.Lock()
	defer c.work.Unlock()
	if err := e.claim(c, &r, nil); err != nil {
		return nil, err
	}
	err := e.update(c, func(*Record) {})
	if err != nil {
		e.abandon(c)
		return nil, err
	}
	os.Remove(e.placeMark(r.ID)) // or heal does
	if made, err := e.arrived(c); err != nil {
		if dropped := e.dropReceipt(c); dropped != nil {
			return nil, errors.Join(err, dropped)
		}
		left := e.remove(c, false)
		return nil, errors.Join(err, left, e.removeUnused(made))
	}
	e.Events.Container("create", &r, nil)
	return c, nil
}

// arrived makes the volumes of a container that has arrived, and returns their names, also with an
// error. It can be called again.
func (e *Engine) arrived(c *Container) (made []string, err error) {
	r := c.Record()
	for _, v := range r.Arriving {
		if err := e.Volumes.Arrive(v.Folder, v.Name); err != nil {
			return made, err
		}
		made = append(made, v.Name)
	}
	mounts := slices.Clone(r.Mounts)
	for i, p := range mounts {
		if p.Type == mount.TypeVolume {
			v, err := e.Volumes.Find(p.Name)
			if err != nil {
				return made, err
			}
			mounts[i].Source = v.Mountpoint
		} else if p.Type == mount.TypeImage {
			mounts[i].Source = e.partPath(r.ID, p.Destination)
		}
	}
	return made, e.update(c, func(r *Record) { r.Arriving, r.Mounts = nil, mounts })
}
