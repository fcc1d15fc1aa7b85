// Package portforward carries the TCP connections of `appctl forward` over the input and the output of one session, so that
// a new connection takes neither a round trip nor one of the node's sessions. It neither authenticates nor listens.
// Package apps runs one side on the workstation, and package inspect runs the other in noded.
//
// A frame is a kind, a connection's number in four bytes, a length in two, and that many bytes. Each direction of a
// connection has its own window, so a connection that nobody reads holds up no other.
package portforward

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
)

const (
	// MaxConnections is how many a Link carries at once.
	MaxConnections = 128
	// window is how many frames with data may be on their way, and grant is how many more a frame of the kind more allows.
	window, grant = 32, 8
	maxData       = 32 << 10
)

type kind byte

const (
	open  kind = 'o' // has the port; only the client sends it
	data  kind = 'd' // an empty frame ends its direction
	more  kind = 'm'
	reset kind = 'r' // has the reason if the connection was never made
)

// A Link is one side of a session.
type Link struct {
	// Dial is set on the node.
	Dial func(ctx context.Context, port uint16) (*net.TCPConn, error)
	// Refused is set on the client. It hears why the node has not made a connection.
	Refused func(reason string)
	Out     io.Writer

	sending  sync.Mutex
	carriers sync.WaitGroup

	mu       sync.Mutex // guards the rest, and the inboxes against being closed
	streams  map[uint32]*stream
	last     uint32
	hasEnded bool
}

// ErrEnded says that a Link takes no more connections.
var ErrEnded = errors.New("the session has ended")

// Forward has the node connect conn to a port. Unless it fails, it closes conn when that is over.
func (l *Link) Forward(conn *net.TCPConn, port uint16) error {
	l.mu.Lock()
	l.last++
	id := l.last
	l.mu.Unlock()
	return l.start(id, MaxConnections, func(s *stream) {
		l.send(open, id, binary.BigEndian.AppendUint16(nil, port))
		l.carry(s, conn)
	})
}

// start runs a new stream, unless there are too many.
func (l *Link) start(id uint32, most int, run func(*stream)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.hasEnded:
		return ErrEnded
	case len(l.streams) >= most, l.streams[id] != nil:
		return fmt.Errorf("there are %d connections already, which is the limit", len(l.streams))
	case l.streams == nil:
		l.streams = map[uint32]*stream{}
	}
	s := newStream(id)
	l.streams[id] = s
	l.carriers.Go(func() {
		run(s)
		l.mu.Lock()
		defer l.mu.Unlock()
		s.abort()
		delete(l.streams, id)
	})
	return nil
}

// Run reads the other side's frames until that fails. It then resets all connections, and waits for them, so Out must fail too.
func (l *Link) Run(in io.Reader) error {
	defer l.carriers.Wait()
	defer l.end()
	for {
		var header [7]byte
		if _, err := io.ReadFull(in, header[:]); err != nil {
			return err
		}
		payload := make([]byte, binary.BigEndian.Uint16(header[5:]))
		if _, err := io.ReadFull(in, payload); err != nil {
			return err
		}
		if err := l.receive(kind(header[0]), binary.BigEndian.Uint32(header[1:]), payload); err != nil {
			return err
		}
	}
}

func (l *Link) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hasEnded = true
	for _, s := range l.streams {
		s.abort()
	}
}

// receive never waits for a connection.
func (l *Link) receive(k kind, id uint32, payload []byte) error {
	if k == open && l.Dial != nil && len(payload) == 2 {
		l.accept(id, binary.BigEndian.Uint16(payload))
		return nil
	}
	if k == reset && l.Refused != nil && len(payload) > 0 {
		l.Refused(string(payload))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch s := l.streams[id]; {
	case s == nil || s.ctx.Err() != nil: // it has ended on this side
	case k == reset:
		s.abort()
	case k == data && len(payload) <= maxData && len(s.inbox) < window:
		s.inbox <- payload
	case k == more && len(s.credit) <= window-grant:
		s.allow(grant)
	default:
		return fmt.Errorf("the other side has sent an invalid frame of the kind %q", k)
	}
	return nil
}

// accept allows more than the client does, because a connection may end there first.
func (l *Link) accept(id uint32, port uint16) {
	err := l.start(id, 2*MaxConnections, func(s *stream) {
		conn, err := l.Dial(s.ctx, port)
		if err != nil {
			l.send(reset, id, []byte(err.Error()))
			return
		}
		l.carry(s, conn)
	})
	if err != nil {
		l.send(reset, id, []byte(err.Error()))
	}
}

func (l *Link) send(k kind, id uint32, payload []byte) {
	frame := binary.BigEndian.AppendUint32([]byte{byte(k)}, id)
	frame = binary.BigEndian.AppendUint16(frame, uint16(len(payload)))
	l.sending.Lock()
	defer l.sending.Unlock()
	_, _ = l.Out.Write(append(frame, payload...)) // Run notices the end of the session
}
