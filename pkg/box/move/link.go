package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// DefaultTimeout is how long a receiver may be silent before the sender gives up. A receiver
// sends keepalives while it works. The time counts from the first of them.
const DefaultTimeout = 15 * time.Second

// keepalives is how many are sent in one timeout.
const keepalives = 8

func (m *Mover) timeout() time.Duration { return cmp.Or(m.Timeout, DefaultTimeout) }

// keepAlive sends keepalives until ctx ends or the connection fails.
func (m *Mover) keepAlive(ctx context.Context, w *wire) {
	tick := time.NewTicker(m.timeout() / keepalives)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if w.send(message{Alive: true}) != nil {
				return
			}
		}
	}
}

// listen passes what a receiver sends to heard, until that or the connection fails. silent is
// called if keepalives stop coming.
func (w *wire) listen(timeout time.Duration, silent func(error), heard func(message) error) error {
	timer := time.AfterFunc(timeout, func() { silent(fmt.Errorf("no response for %v", timeout)) })
	timer.Stop()
	for expected := false; ; {
		if expected {
			timer.Reset(timeout)
		}
		m, err := w.receive()
		if timer.Stop(); err != nil {
			return err
		}
		expected = expected || m.Alive
		if err := heard(m); err != nil {
			return err
		}
	}
}

// A link is the sender's end. It reads all the time, so that a write fails too when the
// receiver has gone silent.
type link struct {
	wire      *wire
	deadlines deadlines // nil if the connection has none
	responses chan message
	broken    context.Context
	fail      context.CancelCauseFunc
	ended     chan struct{}
}

type deadlines interface {
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

func newLink(conn io.ReadWriter, timeout time.Duration) *link {
	l := &link{wire: newWire(conn), responses: make(chan message, 1), ended: make(chan struct{})}
	l.deadlines, _ = conn.(deadlines)
	l.broken, l.fail = context.WithCancelCause(context.Background())
	silent := func(err error) {
		if l.fail(err); l.deadlines != nil {
			_ = l.deadlines.SetWriteDeadline(time.Now())
		}
	}
	go func() {
		defer close(l.ended)
		l.fail(l.wire.listen(timeout, silent, l.heard))
	}()
	return l
}

func (l *link) heard(m message) error {
	if m.Broken {
		return errors.New(m.Error)
	}
	if !m.Ack && m.Error == "" {
		return nil
	}
	select {
	case l.responses <- m:
		return nil
	case <-l.broken.Done():
		return l.broken.Err()
	}
}

func (l *link) send(m message) error {
	if err := context.Cause(l.broken); err != nil {
		return err
	}
	return l.wire.send(m)
}

func (l *link) Write(b []byte) (n int, err error) {
	if l.broken.Err() == nil {
		n, err = l.wire.Write(b)
	}
	if n < len(b) {
		err = cmp.Or(context.Cause(l.broken), err)
	}
	return n, err
}

// ask sends a message and waits for the response.
func (l *link) ask(m message) (response message, err error) {
	_ = l.send(m) // if it fails, reading does too, and may first learn why
	select {
	case response = <-l.responses:
	case <-l.broken.Done():
		select {
		case response = <-l.responses: // the receiver's last message
		default:
			return response, fmt.Errorf("%w: %w", ErrBroken, context.Cause(l.broken))
		}
	}
	if response.Error != "" {
		return response, fmt.Errorf("%w: %s", ErrRefused, response.Error)
	}
	return response, nil
}

// finish stops reading, and sends the outcome.
func (l *link) finish(outcome message) error {
	if l.fail(nil); l.deadlines != nil {
		if l.deadlines.SetReadDeadline(time.Now()) == nil {
			<-l.ended
		}
		const grace = 5 * time.Second
		_ = l.deadlines.SetWriteDeadline(time.Now().Add(grace))
	}
	return l.wire.send(outcome)
}
