package bulk

import (
	"net"
	"sync"
)

// Listener returns a listener for TLS, to whose connections JoinRecords applies.
func Listener(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &corked{Conn: conn}, nil
}

// A corked connection collects what is written between cork and uncork.
type corked struct {
	net.Conn
	mu       sync.Mutex
	isCorked bool
	held     []byte
	failure  error // of an uncork; TLS believes that those records were sent, so none may follow
}

func (c *corked) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.failure != nil:
		return 0, c.failure
	case c.isCorked:
		c.held = append(c.held, p...)
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *corked) cork() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isCorked = true
}

func (c *corked) uncork() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.held) > 0 {
		_, c.failure = c.Conn.Write(c.held)
	}
	c.isCorked, c.held = false, c.held[:0]
	return c.failure
}

// JoinRecords takes a TLS connection of a Listener, and sends all records of a write in one system call. crypto/tls makes
// one for each 16 KiB. Any other connection is returned as it is.
func JoinRecords(secured net.Conn) net.Conn {
	layer, isTLS := secured.(interface{ NetConn() net.Conn })
	if !isTLS {
		return secured
	}
	below, isCorkable := layer.NetConn().(*corked)
	if !isCorkable {
		return secured
	}
	return &joining{Conn: secured, below: below}
}

type joining struct {
	net.Conn
	below   *corked
	writing sync.Mutex
}

func (j *joining) Write(p []byte) (int, error) {
	j.writing.Lock()
	defer j.writing.Unlock()
	j.below.cork()
	n, err := j.Conn.Write(p)
	if unsent := j.below.uncork(); unsent != nil {
		return 0, unsent
	}
	return n, err
}
