package rpc

import (
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
)

// pings knows whether the client is alive, and whether it asks too often if the server is.
type pings struct {
	alive atomic.Bool // since the last look
	asked bool        // the client has yet to answer
	timer *time.Timer // until the next look; nil when there is none

	strikes int       // pings that came too early since the last answer
	pinged  time.Time // when the newest ping came
}

func (c *conn) heard() {
	if !c.alive.Load() {
		c.alive.Store(true)
	}
}

// watch begins to look after the client.
func (c *conn) watch() {
	if after := c.server.config.Silence; after > 0 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.timer = time.AfterFunc(after, c.look)
	}
}

func (c *conn) unwatch() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer != nil {
		c.timer.Stop()
	}
}

func (c *conn) look() {
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	switch {
	case c.alive.Swap(false):
		c.asked = false
		c.timer.Reset(c.server.config.Silence)
	case c.asked:
		c.mu.Unlock()
		c.close(errors.New("the client does not respond"))
		return
	default:
		c.asked = true
		c.timer.Reset(c.server.config.Patience)
		c.appendHead(8, http2.FramePing, 0, 0)
		c.out = append(c.out, "is there"...)
		c.flush()
	}
	c.mu.Unlock()
}

// judge thinks about a ping of the client. Too many in a row, without an answer to a call in
// between, cost it the connection: so does google.golang.org/grpc. The caller holds mu.
func (c *conn) judge() error {
	least := c.server.config.MinPing
	if len(c.calls) == 0 {
		least = max(least, 2*time.Hour)
	}
	now := time.Now()
	early := now.Sub(c.pinged) < least
	c.pinged = now
	if !early || c.server.config.MinPing == 0 {
		return nil
	}
	if c.strikes++; c.strikes <= 2 {
		return nil
	}
	c.goAway(c.last, http2.ErrCodeEnhanceYourCalm, "too_many_pings")
	c.flush()
	return errors.New("too many pings")
}
