// Package move brings containers from one engine to another: the layers of their image that
// the other side lacks, what they have changed of it, their volumes and settings, over one
// connection. Send and Receive are its two ends; `box migrate` stands between them and
// forwards (Relay).
//
// Whenever the connection breaks, there is one container, not none and not two. The sender
// decides: until then the receiver has nothing that anybody sees. From then on the container
// does not start at the sender until the receiver has said whether it has it, if need be over
// another connection: a new offer of a container makes the receiver forget an unfinished one.
package move

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/volume"

	"github.com/corebox-os/corebox/pkg/box/engine"
)

// A message is a line of JSON. Content bytes follow it.
type message struct {
	Offer   *offer `json:",omitempty"` // first, from the sender
	Blob    *blob  `json:",omitempty"` // content to come, if it is not there: the answer says what is
	Content int64  `json:",omitempty"`
	Take    *take  `json:",omitempty"` // all content is there: prepare the container
	Commit  bool   `json:",omitempty"` // it is yours
	Ack     bool   `json:",omitempty"` // the receiver's answer to each
	Has     bool   `json:",omitempty"` // with Ack of an offer: the container has come before
	Offset  int64  `json:",omitempty"` // with Ack of a blob: this much is here; with Content: where it begins
	Error   string `json:",omitempty"` // the receiver cannot go on; for the relay, the sender
	Broken  bool   `json:",omitempty"` // with Error: the connection is the reason
	Status  string `json:",omitempty"` // for whoever relays: what is being done
	Alive   bool   `json:",omitempty"` // the receiver's keepalive
}

type offer struct {
	engine.Record
	Run          bool // it is to run
	Live         bool // its processes come, too
	Decided      bool // it was decided before, and the connection broke
	Architecture string
	Volumes      []volume.Volume `json:",omitempty"`
}

type blob struct {
	Digest v1.Hash
	Size   int64
	What   string // for people
}

type take struct {
	Manifest v1.Hash
	Names    []string // of the image
	Own      v1.Hash  // what the container has changed, as a layer
	Volumes  []content

	Processes *v1.Hash `json:",omitempty"` // as criu has saved them; nil when it starts from its beginning

	// Run replaces the offer's: the container may have started or stopped since.
	Run *bool `json:",omitempty"`
}

type content struct {
	volume.Volume
	Digest v1.Hash `json:",omitzero"` // zero for a volume that is mounted from elsewhere
}

// maxMessage is how long a line may be, in bytes.
const maxMessage = 4 << 20

// A wire is one end of the connection.
type wire struct {
	io.Writer
	in      *bufio.Reader
	sending sync.Mutex
}

func newWire(conn io.ReadWriter) *wire {
	return &wire{Writer: conn, in: bufio.NewReaderSize(conn, 64<<10)}
}

func (w *wire) send(m message) error {
	line, err := json.Marshal(m)
	if err != nil {
		return err
	}
	w.sending.Lock()
	defer w.sending.Unlock()
	_, err = w.Write(append(line, '\n'))
	return err
}

func (w *wire) receive() (m message, err error) {
	var line []byte
	for {
		part, err := w.in.ReadSlice('\n')
		line = append(line, part...)
		if err == nil {
			break
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return m, err
		}
		if len(line) > maxMessage {
			return m, errors.New("the peer's message is too long")
		}
	}
	if err := json.Unmarshal(line, &m); err != nil {
		return m, fmt.Errorf("cannot decode the peer's message: %w", err)
	}
	if m.Content < 0 || m.Offset < 0 {
		return m, errors.New("the peer sent a negative size")
	}
	return m, nil
}

// ErrRefused is what the receiver has against a container. Nothing has changed there.
var ErrRefused = errors.New("the destination refused the container")

// ErrBroken says that the connection broke. Sending the container again goes on, or finds out
// that the other side has it.
var ErrBroken = errors.New("lost the connection to the destination")

// Relay forwards what both sides say until the sender is done. progress hears how much of a
// part has passed; size is 0 for what is only a word.
func Relay(sender, receiver io.ReadWriter, progress func(what string, passed, size int64)) error {
	from, to := newWire(sender), newWire(receiver)
	lost, lose := context.WithCancelCause(context.Background())
	defer lose(nil)
	go func() {
		silent := func(err error) {
			lose(err)
			if conn, ok := receiver.(io.Closer); ok { // or a write to it would never return
				conn.Close()
			}
		}
		lose(to.listen(DefaultTimeout, silent, from.send))
		from.send(message{Error: context.Cause(lost).Error(), Broken: true})
	}()
	cutShort := func(err error) error { // a sender gives up in the middle of content, too
		if cause := context.Cause(lost); cause != nil {
			return fmt.Errorf("%w: %w", ErrBroken, cause)
		}
		return err
	}
	var part blob
	for {
		m, err := from.receive()
		switch {
		case err != nil:
			return cutShort(err)
		case m.Error != "" && m.Broken:
			return fmt.Errorf("%w: %s", ErrBroken, m.Error)
		case m.Error != "":
			return errors.New(m.Error)
		case m.Status != "":
			if progress(m.Status, 0, 0); m.Status == Done {
				return nil
			}
			continue
		case m.Blob != nil:
			part = *m.Blob
		}
		to.send(m) // if it fails, the sender hears of it from the other goroutine
		passed := m.Offset
		_, err = io.CopyN(counter(func(p []byte) {
			to.Write(p)
			passed += int64(len(p))
			progress(part.What, passed, part.Size)
		}), from.in, m.Content)
		if err != nil {
			return cutShort(err)
		}
	}
}

// Done is the last status.
const Done = "done"

type counter func([]byte)

func (c counter) Write(p []byte) (int, error) {
	c(p)
	return len(p), nil
}
