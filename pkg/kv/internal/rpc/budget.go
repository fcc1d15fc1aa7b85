package rpc

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// What one connection can make the server hold, in bytes.
const (
	// maxHeld covers the calls: callCost and the headers of each, requests up to streamWindow,
	// and responses that the client does not read. Beyond it new calls are refused.
	maxHeld  = 64 << 20
	callCost = 2 << 10
	// maxReserved covers the requests that are larger than streamWindow. They wait for their
	// share by flow control.
	maxReserved = 32 << 20
	// maxQueued covers frames that wait to be written. Beyond it the connection is not read.
	maxQueued = 4 * maxOut
)

var errOverloaded = status.Error(codes.ResourceExhausted, "too many calls are in progress on this connection")

// hold charges the connection for the most request data that the call has had at a time, and
// reports whether that fits. The caller holds mu.
func (c *call) hold(size int) bool {
	more := min(size, streamWindow) - c.buffered
	if more <= 0 {
		return true
	}
	limit := maxHeld
	if c.method.unary == nil {
		limit *= 2 // a burst of other calls must not end a watch
	}
	if c.gone || c.conn.held+more > limit {
		return false
	}
	c.buffered += more
	c.conn.held += more
	return true
}

// reserve waits until the connection can afford a large message. A call has one reservation
// at most, so calls never wait for each other in a cycle.
func (c *call) reserve(size int) error {
	if c.reserved > 0 {
		return nil
	}
	weight := int64(min(size, maxReserved))
	if err := c.conn.reservations.Acquire(c.ctx, weight); err != nil {
		return status.FromContextError(err).Err()
	}
	c.reserved = weight
	return nil
}

func (c *call) release() {
	if c.reserved > 0 {
		c.conn.reservations.Release(c.reserved)
		c.reserved = 0
	}
}

// throttle stops the reader while the client does not take the replies to its frames. The
// caller holds mu, which is free meanwhile.
func (c *conn) throttle() {
	for len(c.out) > maxQueued && c.err == nil {
		if c.busy {
			c.written.Wait()
		} else {
			c.flush()
		}
	}
}
