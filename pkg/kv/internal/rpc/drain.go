package rpc

import (
	"math"
	"time"

	"golang.org/x/net/http2"
)

const (
	drainPing = "draining"
	// drainTimeout is how long a client has to acknowledge drainPing.
	drainTimeout = 5 * time.Second
	// linger is how long a drained connection is still read. Closing it with unread input
	// would reset it, and the client could lose the last responses.
	linger = time.Second
)

// drain shuts the connection down in two phases (RFC 9113, section 6.8). The first GOAWAY asks
// the client to start no more calls. Those in flight are served: they arrive before the reply
// to the PING behind it.
func (c *conn) drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.drainTimer != nil {
		return
	}
	c.drainTimer = time.AfterFunc(drainTimeout, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.refuseMore()
	})
	c.goAway(math.MaxInt32, http2.ErrCodeNo, "graceful_stop")
	c.appendHead(len(drainPing), http2.FramePing, 0, 0)
	c.out = append(c.out, drainPing...)
	c.flush()
}

// refuseMore is the second phase: it names the last call. The caller holds mu.
func (c *conn) refuseMore() {
	if c.drainTimer == nil || c.draining {
		return
	}
	c.draining = true
	c.goAway(c.last, http2.ErrCodeNo, "graceful_stop")
	c.flush()
}

// endIfDrained has the reader end a draining connection without calls. The caller holds mu.
func (c *conn) endIfDrained() {
	if !c.draining || len(c.calls) > 0 || c.drained {
		return
	}
	c.drained = true
	if err := c.net.SetReadDeadline(time.Now().Add(linger)); err != nil {
		_ = c.net.Close() // it is broken already
	}
}
