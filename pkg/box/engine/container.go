package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/box/internal/recorddb"
)

// A Record is what lasts of a container.
type Record struct {
	ID, Name string
	Created  time.Time
	ImageID  string // with its algorithm
	Config   *container.Config
	Host     *container.HostConfig
	More     More `json:",omitzero"`
	Networks map[string]*network.EndpointSettings
	Ports    network.PortMap // of the machine that lead to it, while it runs
	Mounts   []container.MountPoint
	Parts    map[string]string               `json:",omitempty"` // folders of volumes that it has instead of the whole, by their place
	Links    map[string]string               `json:",omitempty"` // IDs of other containers by the names that this one has for them
	MACs     map[string]network.HardwareAddr `json:",omitempty"` // that were asked for, by network
	Args     []string                        // program and arguments

	// SharedNames has the names by which the request has asked for other containers' namespaces. See resolveShared.
	SharedNames map[string]string `json:",omitempty"`

	// Anonymous lists the destinations of the unnamed volumes that Host does not show: those of
	// Config.Volumes, and those of other containers. A stored record may lack it.
	Anonymous []string `json:",omitempty"`

	// Bound lists the volumes into whose directories its bind mounts have led. They need not exist.
	// BindsReviewed says that it is complete.
	Bound         []string `json:",omitempty"`
	BindsReviewed bool     `json:",omitempty"`

	// Filled says that its volumes got the image's files when it was created. Otherwise they
	// are filled at each start.
	Filled bool `json:",omitempty"`

	// DefaultProfile is set for each new container. A stored one without it stays without AppArmor.
	DefaultProfile bool `json:",omitempty"`

	Status     container.ContainerState
	PID, Shim  int // 0 when it does not run
	ExitCode   int
	Error      string // why it did not start
	OOMKilled  bool
	StartedAt  time.Time
	FinishedAt time.Time
	Restarts   int
	Stopped    bool // by a person: no policy starts it again

	// FormerName is set from Retire until Unretire.
	FormerName string `json:",omitempty"`

	Removing  *pendingRemoval  `json:",omitempty"`
	Departure *Departure       `json:",omitempty"`
	Arriving  []IncomingVolume `json:",omitempty"`
	Arrived   bool             `json:",omitempty"` // from another machine, and has not run here yet
	Transfer  string           `json:",omitempty"` // ID of the migration or clone that brought it
}

// More is what Docker's API has no words for.
type More struct {
	// Pause says that the container has neither image nor program: it only holds namespaces for
	// others to join.
	Pause bool
	// Log is the file that takes what the container prints, in Kubernetes' format: whoever named
	// it also rotates it. "" is the engine's own log.
	Log string
	// Group is the process's first group, in place of its user's. Groups says that it is in no
	// others but those of HostConfig.GroupAdd, whatever /etc/group says.
	Group  *uint32
	Groups bool
	// Users is the container's user namespace; nil for the machine's. HostConfig.UsernsMode names
	// another container to share it with, which has the same.
	Users *UserRange
	// Outside has Config.Outside plug the container in, in place of the engine's own networks.
	Outside bool
	// Ambient capabilities stay with programs that a user other than root starts.
	Ambient []string
	// Unified are settings of cgroup v2, such as "memory.high", and Hugepages limits in bytes by
	// the size of the pages, such as "2MB".
	Unified   map[string]string
	Hugepages map[string]uint64
	// Fleeting says that the container's files need not outlast a power cut.
	Fleeting bool
	// NoMetadata keeps the container from the metadata service, as egress.NoMetadata does. A stored container may lack it.
	NoMetadata bool `json:",omitempty"`
	// Origin is what the maker of the container keeps with it; the engine does not read it.
	Origin []byte
}

// ofPod reports whether the container is a pod's, not one of Docker's API.
func (m *More) ofPod() bool { return m.Pause || len(m.Origin) > 0 }

// Running says whether the container has processes.
func (r *Record) Running() bool {
	return r.Status == container.StateRunning || r.Status == container.StatePaused
}

// active is Running, or waiting for a restart.
func (r *Record) active() bool { return r.Running() || r.Status == container.StateRestarting }

// A Container is one that the engine keeps.
type Container struct {
	work sync.Mutex // held by whoever starts, stops or removes it; taken BEFORE mu
	exit sync.Mutex // held from the record of an exit until its event, so that no later event overtakes that; taken BEFORE mu

	mu        sync.Mutex
	record    Record
	reads     int               // of record, by which tests hold the cost of calls
	changed   chan struct{}     // closed at the next change
	removed   bool              // set under work AND mu
	forgotten bool              // its record is deleted, and must not be stored again
	wait      time.Duration     // before the last restart
	waiting   []chan<- attached // attach as soon as there is a shim
	stops     []*stopRequest
	health    *container.Health // nil without checks
	freeze    freezeState

	unstored atomic.Bool // its record has a change that the disk lacks
	settling atomic.Bool // a task retries its clean-up

	destination atomic.Pointer[string] // see PinSettings
	lowerDirs   atomic.Pointer[string] // for Overlay; to find them was a third of the cost of an inspection

	kills   atomic.Int64     // for memory, in this run, that were told of
	retired []string         // IDs of its execs that have ended, the oldest first; under the ENGINE's mu
	execs   map[string]*Exec // by ID; likewise
}

// Record returns a copy. What its pointers lead to is never changed in place.
func (c *Container) Record() Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads++
	return c.record
}

var containersBucket = []byte("containers")

// update changes a container's record, on disk first.
func (e *Engine) update(c *Container, change func(*Record)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.forgotten { // while the caller waited for it
		return errdefs.ErrNotFound.WithMessage("No such container: " + c.record.ID)
	}
	next := c.record
	change(&next)
	err := e.db.Update(func(tx *bbolt.Tx) error {
		if err := putNeeds(tx, &next); err != nil {
			return err
		}
		return recorddb.Put(tx.Bucket(containersBucket), next.ID, next)
	})
	if err != nil {
		return fmt.Errorf("cannot store the state of container %s: %w", next.ID, err)
	}
	if c.unstored.Swap(false) {
		_ = os.Remove(e.stopMark(&c.record)) // if there is one
	}
	c.record = next
	c.tell()
	return nil
}

// insist is update for what must happen on a full disk too, such as a stop. If the change cannot be
// stored, it takes effect now and is stored later. It fails only for a container that was removed.
func (e *Engine) insist(c *Container, change func(*Record)) error {
	err := e.update(c, change)
	if err == nil || errdefs.IsNotFound(err) {
		return err
	}
	c.mu.Lock()
	change(&c.record)
	c.unstored.Store(true)
	e.markStop(&c.record)
	c.tell()
	c.mu.Unlock()
	e.retry("the outdated record of container "+c.Record().ID, func() error { return e.catchUp(c) })
	return nil
}

// catchUp stores what insist could not.
func (e *Engine) catchUp(c *Container) error {
	if !c.unstored.Load() {
		return nil
	}
	if err := e.update(c, func(*Record) {}); !errdefs.IsNotFound(err) {
		return err
	}
	return nil
}

// tell wakes those who wait for a change. The caller holds mu.
func (c *Container) tell() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// await reports whether a condition has come to hold before ctx has ended. It calls holds under mu, after each change.
func (c *Container) await(ctx context.Context, holds func() bool) bool {
	for {
		c.mu.Lock()
		held, changed := holds(), c.changed
		c.mu.Unlock()
		if held {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// load reads all records, and finds out what runs.
func (e *Engine) load() error {
	err := e.db.Update(func(tx *bbolt.Tx) error {
		bucket, err := tx.CreateBucketIfNotExists(containersBucket)
		if err != nil {
			return err
		}
		return bucket.ForEach(func(id, data []byte) error {
			if r, err := decodeRecord(string(id), data); err != nil {
				e.setAside(string(id), data, storedNeeds(tx, id), err)
			} else {
				e.list(&Container{record: r, changed: make(chan struct{})})
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	_ = e.db.Update(e.renewNeeds) // the engine starts on a full disk too
	e.recallStops()
	e.reviewOldBinds()
	stuck := e.heal()
	e.Images.Collect(e.usedImages)
	all := e.List()
	for _, c := range all { // BEFORE any starts, which might take their addresses and ports
		if r := c.Record(); r.Running() && e.isShim(r.Shim, r.ID) {
			e.plugInAgain(&r)
		}
	}
	for _, u := range e.unreadable {
		if r := u.salvaged.Record(); e.isShim(r.Shim, r.ID) {
			e.plugInAgain(&r)
		}
	}
	if err := e.Networks.Restored(); err != nil {
		return err
	}
	for _, c := range all {
		healed := stuck[c.Record().ID]
		if healed == nil {
			e.adopt(c)
			continue
		}
		e.tasks.Go(func() {
			select {
			case <-healed:
				e.adopt(c)
			case <-e.ctx.Done():
			}
		})
	}
	return nil
}

// Find returns the container that a person means: by ID, name, or the beginning of an ID.
func (e *Engine) Find(what string) (*Container, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.find(what)
}

func (e *Engine) find(what string) (*Container, error) {
	if c := e.containers[what]; c != nil {
		return c, nil
	}
	name := strings.TrimPrefix(what, "/")
	name, link, linked := strings.Cut(name, "/")
	if c := e.index.names[name]; c != nil {
		if !linked {
			return c, nil
		}
		if other := e.containers[c.Record().Links[link]]; other != nil {
			return other, nil
		}
	}
	if err := e.checkUnreadable(name); err != nil {
		return nil, err
	}
	found := e.index.withPrefix(what)
	switch len(found) {
	case 0:
		return nil, errdefs.ErrNotFound.WithMessage("No such container: " + what)
	case 1:
		return e.containers[found[0]], nil
	}
	return nil, errdefs.ErrInvalidArgument.WithMessage("multiple IDs found with provided prefix: " + what)
}

// List returns all containers, in no order.
func (e *Engine) List() []*Container {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.AppendSeq(make([]*Container, 0, len(e.containers)), maps.Values(e.containers))
}

// A Removal says how a container is removed.
type Removal struct {
	Force   bool // also if it runs
	Volumes bool // and those of its volumes that nobody has named
}

// Remove removes a container with all that it has written.
func (e *Engine) Remove(c *Container, how Removal) error {
	if how.Force {
		defer c.lockToStop(0)()
	} else {
		c.work.Lock()
		defer c.work.Unlock()
	}
	r := c.Record()
	if r.Running() || r.Status == container.StateRestarting {
		if !how.Force {
			return errdefs.ErrConflict.WithMessage(fmt.Sprintf("cannot remove container %q: container is %s: stop the container before removing or force remove", "/"+r.Name, r.Status))
		}
		if err := e.kill(c); err != nil {
			return err
		}
	}
	if err := e.remove(c, how.Volumes); err != nil || !how.Volumes {
		return err
	}
	return e.reportKept(&r)
}

// erase does the work of remove. The record goes last: half removed, it can
// be removed again.
func (e *Engine) erase(c *Container, volumes bool) error {
	if c.removed { // by a person and for --rm at once
		return nil
	}
	r := c.Record()
	if err := errors.Join(e.clean(r.ID), e.freeDisk(&r), os.RemoveAll(e.dir(r.ID))); err != nil {
		return fmt.Errorf("cannot remove the files of container %s: %w", r.ID, err)
	}
	detached, err := e.release(c, volumes)
	leftover := deleteVolumes(detached...)
	if err != nil {
		return errors.Join(err, leftover)
	}
	c.mu.Lock()
	c.removed = true
	c.tell()
	c.mu.Unlock()
	c.refuse(errdefs.ErrNotFound.WithMessage("No such container: " + r.ID))
	c.exit.Lock()
	e.Events.Container("destroy", &r, nil)
	c.exit.Unlock()
	e.releaseImages(&r)
	return leftover
}

// release deletes a container's record, after its anonymous volumes if those are to go. It returns
// the directories that the volumes have left, also with an error.
func (e *Engine) release(c *Container, volumes bool) (detached []string, err error) {
	r := c.Record()
	if volumes && len(r.Mounts) > 0 {
		kept := e.deployedVolumes(&r)
		e.deleting.Lock()
		defer e.deleting.Unlock() // AFTER unlist, or a new container could take its volumes from this one
		if detached, err = e.detachAnonymous(&r, kept); err != nil {
			return detached, err
		}
	}
	c.mu.Lock()
	err = e.db.Update(func(tx *bbolt.Tx) error { return forget(tx, &r) })
	c.forgotten = err == nil
	c.mu.Unlock()
	if err != nil {
		return detached, fmt.Errorf("cannot delete the record of container %s: %w", r.ID, err)
	}
	e.unlist(c)
	return detached, nil
}
