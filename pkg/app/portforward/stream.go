package portforward

import (
	"context"
	"errors"
	"io"
	"net"
	"time"
)

// patience is how long the peer of a connection has to read what came before a reset.
const patience = 2 * time.Second

// A stream is the state of one connection.
type stream struct {
	id     uint32
	inbox  chan []byte   // is closed by abort
	credit chan struct{} // has a value for each frame that may be sent
	ctx    context.Context
	cancel func()
}

func newStream(id uint32) *stream {
	s := &stream{id: id, inbox: make(chan []byte, window), credit: make(chan struct{}, window)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.allow(window)
	return s
}

func (s *stream) allow(frames int) {
	for range frames {
		s.credit <- struct{}{}
	}
}

// abort needs the lock of the Link.
func (s *stream) abort() {
	if s.ctx.Err() == nil {
		s.cancel()
		close(s.inbox)
	}
}

// carry copies both directions, and closes conn. Unless BOTH have ended in order, it resets the connection at both ends, so
// that no program takes a part of the data for all of it.
func (l *Link) carry(s *stream, conn *net.TCPConn) {
	defer func() { _ = conn.Close() }() // its peer learns of a failure
	defer context.AfterFunc(s.ctx, func() {
		_ = conn.SetReadDeadline(time.Now()) // it may be closed
		_ = conn.SetWriteDeadline(time.Now().Add(patience))
	})()
	delivered := make(chan bool, 1)
	go func() { delivered <- l.deliver(s, conn) }()
	isSent := l.transmit(s, conn)
	if !isSent {
		l.mu.Lock()
		s.abort()
		l.mu.Unlock()
	}
	if isDelivered := <-delivered; !isDelivered || !isSent {
		_ = conn.SetLinger(0) // it may be broken
		l.send(reset, s.id, nil)
	}
}

// transmit sends what conn has, and reports whether that has come to its end.
func (l *Link) transmit(s *stream, conn *net.TCPConn) bool {
	for buffer := make([]byte, maxData); ; {
		select {
		case <-s.credit:
		case <-s.ctx.Done():
			return false
		}
		n, err := conn.Read(buffer)
		if err != nil && !errors.Is(err, io.EOF) {
			return false
		}
		l.send(data, s.id, buffer[:n])
		if n == 0 {
			return true
		}
	}
}

// deliver writes what the other side sends, and reports whether that has come to its end.
func (l *Link) deliver(s *stream, conn *net.TCPConn) bool {
	count := 0
	for payload := range s.inbox {
		if len(payload) == 0 {
			return conn.CloseWrite() == nil
		}
		if _, err := conn.Write(payload); err != nil {
			return false
		}
		count++
		if count%grant == 0 {
			l.send(more, s.id, nil)
		}
	}
	return false
}
