package move

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/volume"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/engine"
)

// An Order is what Send does with a container.
type Order struct {
	To   string // the other machine, as people call it
	Copy bool   // the container stays, and the other side gets one like it
	Name string // of the copy; "" for the same
	Live bool   // without stopping it

	// Transfer is an ID that makes a repeated Copy succeed without a second copy. It may be "".
	Transfer string
}

// A Mover moves the containers of an engine.
type Mover struct {
	Engine  *engine.Engine
	Timeout time.Duration // zero for DefaultTimeout

	mu       sync.Mutex
	leaving  map[string]bool     // by ID
	arrivals map[string]*arrival // by ID
}

// Send brings a container to the Receive at the other end of conn. When it returns, the
// container is there and not here, or here as before; but if the connection broke at the last
// moment, it stands still here, and the next Send finds out. conn hears of the outcome, too.
func (m *Mover) Send(c *engine.Container, order Order, conn io.ReadWriter) error {
	w := newLink(conn, m.timeout())
	err := m.send(c, order, w)
	if err != nil {
		w.finish(message{Error: err.Error(), Broken: errors.Is(err, ErrBroken)})
		return err
	}
	return w.finish(message{Status: Done})
}

func (m *Mover) send(c *engine.Container, order Order, w *link) (err error) {
	r := c.Record()
	if len(r.More.Origin) > 0 {
		return fmt.Errorf("cannot migrate %s: it belongs to a Kubernetes pod", r.Name)
	}
	mustFinish := r.Departure != nil && r.Departure.Decided
	if !order.Copy && !mustFinish {
		if err := m.Engine.CheckUnowned(&r, order.To); err != nil {
			return fmt.Errorf("cannot migrate %s: %w", r.Name, err)
		}
	}
	if order.Live && r.Departure == nil {
		if err := m.Engine.CanSave(&r); err != nil {
			return fmt.Errorf("cannot live-migrate %s: %w; without --live it is stopped for the transfer", r.Name, err)
		}
	}
	id := r.ID
	m.mu.Lock()
	busy := m.leaving[id]
	if m.leaving == nil {
		m.leaving = map[string]bool{}
	}
	m.leaving[id] = true
	m.mu.Unlock()
	if busy {
		return fmt.Errorf("container %s is already being migrated", r.Name)
	}
	defer func() {
		m.mu.Lock()
		delete(m.leaving, id)
		m.mu.Unlock()
	}()
	if !order.Copy {
		unpin := m.Engine.PinSettings(c, order.To)
		defer unpin()
		r = c.Record()
	}
	volumes, err := m.volumes(&r)
	if err != nil {
		return err
	}
	o := offer{Record: r, Run: r.Running() || r.Status == container.StateRestarting, Live: order.Live, Architecture: runtime.GOARCH}
	if d := r.Departure; d != nil {
		o.Run, o.Decided = d.Run, d.Decided
		if d.Decided && d.To != order.To {
			return fmt.Errorf("cannot migrate %s to %s: a migration to %s may have committed; repeat that one first", r.Name, order.To, d.To)
		}
	}
	if order.Copy {
		if r.Departure != nil {
			return fmt.Errorf("cannot clone %s: it is being migrated to %s", r.Name, r.Departure.To)
		}
		o.Record = another(r, order.Name, volumes)
	} else if other := m.Engine.Shares(&r); other != "" {
		return fmt.Errorf("cannot migrate %s: it shares a volume with container %s; use 'box clone', or remove %s", r.Name, other, other)
	}
	if o.Decided {
		order.Transfer = r.Departure.Transfer
	} else if !order.Copy {
		order.Transfer = ""
	}
	order.Transfer = cmp.Or(order.Transfer, engine.NewID())
	o.Transfer = order.Transfer
	o.Volumes = lists.Map(volumes, func(v content) volume.Volume { return v.Volume })
	answer, err := w.ask(message{Offer: &o})
	if answer.Has && order.Copy {
		return nil
	}
	if answer.Has {
		return m.Engine.Gone(c)
	}
	if err != nil {
		if errors.Is(err, ErrRefused) { // and it knows nothing of the container
			err = errors.Join(err, m.Engine.Stay(c))
		}
		return err
	}
	if o.Decided { // nobody took it: begin anew
		if err := m.Engine.Stay(c); err != nil {
			return err
		}
	}
	return m.bring(c, &r, volumes, order, w)
}

// another returns the record of a container like r, that has never run. Where this is called
// after its name or ID, so is the other one. Volumes that nobody has named get new names.
func another(r engine.Record, name string, volumes []content) engine.Record {
	old := r
	r.ID, r.Name, r.StartedAt = engine.NewID(), cmp.Or(name, r.Name), time.Time{}
	config := *r.Config
	switch config.Hostname {
	case old.Name:
		config.Hostname = r.Name
	case old.ID[:12]:
		config.Hostname = r.ID[:12]
	}
	r.Config, r.Mounts = &config, slices.Clone(r.Mounts)
	for i, v := range volumes {
		if !engine.Anonymous(&v.Volume) {
			continue
		}
		volumes[i].Name = engine.NewID()
		for at, p := range r.Mounts {
			if p.Name == v.Name {
				r.Mounts[at].Name = volumes[i].Name
			}
		}
	}
	return r
}

// bring sends everything, and leaves the decision to the one who has the container now.
func (m *Mover) bring(c *engine.Container, r *engine.Record, volumes []content, order Order, w *link) error {
	images := m.Engine.Images
	done := images.Write()
	defer done()
	defer images.Untidy()
	image, err := images.Find(r.ImageID)
	if err != nil {
		return err
	}
	layers, err := images.Layers(image)
	if err != nil {
		return err
	}
	for i, l := range layers {
		if err := m.blob(w, l.Digest, fmt.Sprintf("layer %d of %d", i+1, len(layers))); err != nil {
			return err
		}
	}
	for _, digest := range []v1.Hash{image.ID, image.Manifest} {
		if err := m.blob(w, digest, "image"); err != nil {
			return err
		}
	}
	t := take{Manifest: image.Manifest, Names: image.Names}
	if order.Copy {
		w.send(message{Status: "copying " + r.Name})
		if err := m.copied(c, volumes, &t); err != nil {
			return err
		}
	} else {
		doing := "stopping "
		if order.Live {
			doing = "freezing "
		}
		w.send(message{Status: doing + r.Name})
		if err := m.Engine.Depart(c, order.To, order.Live); err != nil {
			return err
		}
		if d := c.Record().Departure; d != nil {
			t.Run = &d.Run
		}
		if err := m.pack(c, volumes, &t); err != nil {
			return errors.Join(err, m.Engine.Stay(c))
		}
	}
	err = m.hand(c, order, t, w)
	if err == nil || order.Copy {
		return err
	}
	if d := c.Record().Departure; d == nil || d.Decided && !errors.Is(err, ErrRefused) {
		return err
	}
	return errors.Join(err, m.Engine.Stay(c))
}

// hand gives the other side what changes with the container, and then the container.
func (m *Mover) hand(c *engine.Container, order Order, t take, w *link) error {
	if err := m.blob(w, t.Own, "changed files"); err != nil {
		return err
	}
	if t.Processes != nil {
		if err := m.blob(w, *t.Processes, "processes"); err != nil {
			return err
		}
	}
	for _, v := range t.Volumes {
		if elsewhere(&v.Volume) {
			continue
		}
		if err := m.blob(w, v.Digest, "volume "+v.Name); err != nil {
			return err
		}
	}
	if _, err := w.ask(message{Take: &t}); err != nil {
		return err
	}
	if !order.Copy {
		if err := m.Engine.DecideTransfer(c, order.Transfer); err != nil {
			return err
		}
	}
	if _, err := w.ask(message{Commit: true}); err != nil || order.Copy {
		return err
	}
	return m.Engine.Gone(c)
}

// copied packs a container that runs on. It stands still meanwhile.
func (m *Mover) copied(c *engine.Container, volumes []content, t *take) error {
	release, err := m.Engine.Hold(c)
	if err != nil {
		return err
	}
	defer release()
	return m.pack(c, volumes, t)
}

// pack makes blobs of what a container has written.
func (m *Mover) pack(c *engine.Container, volumes []content, t *take) (err error) {
	if t.Own, err = m.Engine.PackOwn(c); err != nil {
		return err
	}
	for _, v := range volumes {
		if !elsewhere(&v.Volume) {
			if v.Digest, err = m.Engine.PackFolder(v.Mountpoint); err != nil {
				return fmt.Errorf("cannot pack the volume %s: %w", v.Name, err)
			}
		}
		t.Volumes = append(t.Volumes, v)
	}
	processes := m.Engine.Saved(c.Record().ID)
	if _, err := os.Stat(processes); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	saved, err := m.Engine.PackFolder(processes)
	if err != nil {
		return fmt.Errorf("cannot pack the checkpoint: %w", err)
	}
	t.Processes = &saved
	return nil
}

// blob sends what the other side lacks of some content.
func (m *Mover) blob(w *link, digest v1.Hash, what string) error {
	size, err := m.Engine.Images.Blobs.Size(digest)
	if err != nil {
		return err
	}
	answer, err := w.ask(message{Blob: &blob{Digest: digest, Size: size, What: what}})
	if err != nil || answer.Offset >= size {
		return err
	}
	file, err := m.Engine.Images.Blobs.Open(digest)
	if err != nil {
		return err
	}
	defer file.Close()
	rest := io.NewSectionReader(file, answer.Offset, size-answer.Offset)
	if err := w.send(message{Content: rest.Size(), Offset: answer.Offset}); err != nil {
		return fmt.Errorf("%w: %w", ErrBroken, err)
	}
	if _, err := io.Copy(w, rest); err != nil {
		return fmt.Errorf("%w: %w", ErrBroken, err)
	}
	return nil
}

// elsewhere says whether a volume is a file system of its own, such as NFS: it is mounted over
// there, and not copied.
func elsewhere(v *volume.Volume) bool { return v.Options["device"] != "" || v.Options["type"] != "" }

func (m *Mover) volumes(r *engine.Record) (all []content, err error) {
	for _, p := range r.Mounts {
		if p.Type != mount.TypeVolume || slices.ContainsFunc(all, func(c content) bool { return c.Name == p.Name }) {
			continue
		}
		v, err := m.Engine.Volumes.Find(p.Name)
		if err != nil {
			return nil, err
		}
		all = append(all, content{Volume: *v})
	}
	return all, nil
}
