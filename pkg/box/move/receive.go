package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"

	"github.com/containerd/errdefs"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/layer"
	"github.com/corebox-os/corebox/pkg/box/internal/volume"
)

// An arrival is a container that is being received.
type arrival struct {
	offer   offer
	conn    io.Closer
	ended   chan struct{}
	take    *take
	volumes []engine.IncomingVolume // which nobody sees yet
	image   v1.Hash                 // that came with it, and nobody has but it
}

// Receive takes the container that the Send at the other end of conn brings.
func (m *Mover) Receive(ctx context.Context, conn io.ReadWriteCloser) error {
	w := newWire(conn)
	working, stop := context.WithCancel(ctx)
	defer stop()
	if err := w.send(message{Alive: true}); err != nil { // from now on silence is a failure
		return err
	}
	go m.keepAlive(working, w)
	first, err := w.receive()
	if err != nil {
		return err
	}
	if o := first.Offer; o == nil || !engine.IsID(o.ID) || o.Config == nil || o.Host == nil || len(o.Args) == 0 {
		return m.answer(w, message{}, errors.New("no container was offered"))
	}
	a := m.begin(*first.Offer, conn)
	defer m.end(a)
	ctx, release := m.Engine.Images.Holding(ctx)
	defer release()
	if c, err := m.Engine.Find(a.offer.ID); err == nil {
		return m.again(w, c, &a.offer)
	}
	if received, err := m.Engine.Received(a.offer.Transfer); err != nil { // neither yes nor no
		return errors.Join(err, w.send(message{Broken: true, Error: err.Error()}))
	} else if received {
		return m.answer(w, message{Has: true}, nil)
	}
	if err := m.answer(w, message{}, m.suits(&a.offer)); err != nil {
		return err
	}
	done := m.Engine.Images.Write()
	defer done()
	defer m.Engine.Images.Untidy()
	for {
		next, err := w.receive()
		if err != nil {
			return err
		}
		switch {
		case next.Blob != nil:
			err = m.content(w, next.Blob)
		case next.Take != nil && a.take == nil:
			a.take = next.Take
			err = m.answer(w, message{}, m.prepare(ctx, a))
		case next.Commit && a.take != nil:
			if err := m.commit(a); err != nil {
				return m.refuse(w, &a.offer, err)
			}
			return m.answer(w, message{}, nil)
		case next.Error != "":
			return errors.New(next.Error)
		default:
			err = m.answer(w, message{}, errors.New("unexpected message"))
		}
		if err != nil {
			return err
		}
	}
}

func (m *Mover) answer(w *wire, yes message, err error) error {
	if err != nil {
		return errors.Join(err, w.send(message{Error: err.Error()}))
	}
	yes.Ack = true
	return w.send(yes)
}

// begin ends an earlier attempt for the same container, and waits until that has become a
// container or never will.
func (m *Mover) begin(o offer, conn io.Closer) *arrival {
	a := &arrival{offer: o, conn: conn, ended: make(chan struct{})}
	for {
		m.mu.Lock()
		old := m.arrivals[o.ID]
		for _, other := range m.arrivals {
			if o.Transfer != "" && other.offer.Transfer == o.Transfer { // each attempt of a clone has a new ID
				old = other
			}
		}
		if old == nil {
			if m.arrivals == nil {
				m.arrivals = map[string]*arrival{}
			}
			m.arrivals[o.ID] = a
			m.mu.Unlock()
			return a
		}
		m.mu.Unlock()
		old.conn.Close()
		<-old.ended
	}
}

// end removes what did not become a container.
func (m *Mover) end(a *arrival) {
	if _, err := m.Engine.Find(a.offer.ID); err != nil && a.take != nil {
		m.Engine.Displace(a.offer.ID)
		for _, v := range a.volumes {
			os.RemoveAll(v.Folder)
		}
		if a.image != (v1.Hash{}) {
			_ = m.Engine.DeleteImage(a.image) // it stays if another container has it by now
		}
	}
	m.mu.Lock()
	delete(m.arrivals, a.offer.ID)
	m.mu.Unlock()
	close(a.ended)
}

// again answers the offer of a container that is here. Only a sender that has given it away may
// throw its own away: any other is this very engine by another address, or has one with later changes.
func (m *Mover) again(w *wire, c *engine.Container, o *offer) error {
	r := c.Record()
	switch {
	case !o.Decided:
		return m.answer(w, message{}, fmt.Errorf("it has %s already; if that is another host, remove the container there first", r.Name))
	case o.Transfer != "" && r.Transfer == o.Transfer && r.Departure != nil: // it came, and is moving on
	case r.Departure != nil: // neither yes nor no: the sender keeps its own, and does not start it
		return w.send(message{Broken: true, Error: fmt.Sprintf("the destination is migrating %s to %s", r.Name, r.Departure.To)})
	case o.Run && r.Arrived: // this engine ended before it could start it
		if err := m.start(c); err != nil {
			return m.refuse(w, o, err)
		}
	}
	return m.answer(w, message{Has: true}, nil)
}

// refuse tells the sender of a decided move to keep its container, and that it may start it if nothing
// is left here.
func (m *Mover) refuse(w *wire, o *offer, why error) error {
	_, gone := m.Engine.Find(o.ID)
	return errors.Join(why, w.send(message{Error: why.Error(), Broken: gone == nil}))
}

// suits looks at what would make the container useless here, before anything is sent.
func (m *Mover) suits(o *offer) error {
	if o.Architecture != runtime.GOARCH {
		return fmt.Errorf("it is for %s, and this host is %s", o.Architecture, runtime.GOARCH)
	}
	if err := m.Engine.CanSave(nil); o.Live && err != nil {
		return err
	}
	for _, v := range o.Volumes {
		if err := m.Engine.Volumes.Available(v.Options); err != nil {
			return fmt.Errorf("cannot mount the volume %s: %w", v.Name, err)
		}
	}
	return m.Engine.Suits(&o.Record)
}

// content receives what is lacking of a blob.
func (m *Mover) content(w *wire, b *blob) error {
	p, err := m.Engine.Images.Blobs.Resume(b.Digest, b.Size)
	if errors.Is(err, os.ErrExist) {
		return w.send(message{Ack: true, Offset: b.Size})
	}
	if err != nil {
		return m.answer(w, message{}, err)
	}
	defer p.Close()
	if err := w.send(message{Ack: true, Offset: p.Have()}); err != nil {
		return err
	}
	if p.Have() < b.Size {
		next, err := w.receive()
		if err != nil {
			return err
		}
		if next.Content != b.Size-p.Have() {
			return m.answer(w, message{}, fmt.Errorf("the sender offers %d bytes of %s, but %d are missing", next.Content, b.Digest, b.Size-p.Have()))
		}
		if _, err := io.CopyN(p, w.in, next.Content); err != nil {
			return err
		}
	}
	if err := p.Commit(); err != nil {
		return m.answer(w, message{}, err)
	}
	return nil
}

// prepare unpacks everything where nobody sees it, and has it on the disk.
func (m *Mover) prepare(ctx context.Context, a *arrival) error {
	t := a.take
	if err := m.image(ctx, a); err != nil {
		return err
	}
	dir, err := m.Engine.Place(a.offer.ID)
	if err != nil {
		return err
	}
	if err := m.unpack(t.Own, func(r io.Reader) error { return layer.UnpackSparse(dir, r) }); err != nil {
		return fmt.Errorf("cannot unpack the container's files: %w", err)
	}
	if t.Processes != nil {
		processes := m.Engine.Saved(a.offer.ID)
		if err := os.Mkdir(processes, 0o700); err != nil {
			return err
		}
		if err := m.unpack(*t.Processes, func(r io.Reader) error { return archive.Unpack(processes, r) }); err != nil {
			return fmt.Errorf("cannot unpack the checkpoint: %w", err)
		}
	}
	for _, v := range t.Volumes {
		folder, err := m.Engine.Volumes.Incoming(v.Volume)
		if err != nil {
			return err
		}
		a.volumes = append(a.volumes, engine.IncomingVolume{Folder: folder, Name: v.Name})
		if elsewhere(&v.Volume) {
			continue
		}
		if err := m.unpack(v.Digest, func(r io.Reader) error { return archive.Unpack(volume.Data(folder), r) }); err != nil {
			return fmt.Errorf("cannot unpack the volume %s: %w", v.Name, err)
		}
	}
	unix.Sync()
	return nil
}

// image makes an image of what has come, unless it was here. Names that another image has here
// stay with that.
func (m *Mover) image(ctx context.Context, a *arrival) error {
	images := m.Engine.Images
	if _, err := images.Hold(ctx, a.offer.ImageID); err == nil {
		return nil
	}
	var names []name.Reference
	for _, text := range a.take.Names {
		if _, err := images.Find(text); err == nil {
			continue
		}
		ref, err := image.Parse(text)
		if err != nil {
			return err
		}
		names = append(names, ref)
	}
	made, err := images.Add(ctx, a.take.Manifest, "", names...)
	if err != nil {
		return err
	}
	if a.image = made.ID; made.ID.String() != a.offer.ImageID {
		return errors.New("the received image is not the container's")
	}
	return nil
}

func (m *Mover) unpack(digest v1.Hash, unpack func(io.Reader) error) error {
	file, err := m.Engine.Images.Blobs.Open(digest)
	if err != nil {
		return err
	}
	defer file.Close()
	return unpack(file)
}

// commit makes a container of what has arrived, and starts it if it ran. If that fails, there
// is nothing.
func (m *Mover) commit(a *arrival) error {
	c, err := m.Engine.Arrive(a.offer.Record, a.volumes)
	if run := cmp.Or(a.take.Run, &a.offer.Run); err != nil || !*run {
		return err
	}
	return m.start(c)
}

// start starts a container that has not run here, or removes it.
func (m *Mover) start(c *engine.Container) error {
	if err := m.Engine.Start(c); err != nil && !errdefs.IsNotModified(err) {
		return errors.Join(err, m.Engine.Reject(c))
	}
	return nil
}
