package sshd

import (
	"io"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
)

// An idleTimer calls a function when it has not been touched for a while. A nil one never does.
type idleTimer struct {
	timer *time.Timer
	limit time.Duration
}

func newIdleTimer(limit time.Duration, expire func()) *idleTimer {
	if limit == 0 {
		return nil
	}
	return &idleTimer{time.AfterFunc(limit, expire), limit}
}

func (t *idleTimer) touch() {
	if t != nil {
		t.timer.Reset(t.limit)
	}
}

func (t *idleTimer) stop() {
	if t != nil {
		t.timer.Stop()
	}
}

// An activity holds the open channels of a connection to ChannelTimeout and
// UnusedConnectionTimeout.
type activity struct {
	sync.Mutex
	open   map[*channel]bool
	unused *idleTimer // runs while no channel is open
	quiet  *idleTimer // is touched by traffic on any channel
}

func (c *connection) watchActivity() {
	c.activity.open = map[*channel]bool{}
	c.activity.unused = newIdleTimer(c.settings.Time("unusedconnectiontimeout"), func() {
		c.log.Info("closing an unused connection")
		_ = c.ssh.Close() // it may be closed already
	})
	c.activity.quiet = newIdleTimer(c.settings.GlobalChannelTimeout(), func() {
		c.activity.Lock()
		defer c.activity.Unlock()
		for open := range c.activity.open {
			go open.expire()
		}
	})
}

// A channel is an open one whose traffic is noticed.
type channel struct {
	ssh.Channel
	owner *connection
	idle  *idleTimer // set before there is traffic
}

// track adds a channel to the connection's activity until it is closed.
func (c *connection) track(opened ssh.Channel) *channel {
	tracked := &channel{Channel: opened, owner: c}
	c.activity.Lock()
	defer c.activity.Unlock()
	c.activity.open[tracked] = true
	c.activity.unused.stop()
	c.activity.quiet.touch()
	return tracked
}

// limit applies the ChannelTimeout for one of the kinds.
func (c *channel) limit(kinds ...string) *channel {
	c.idle = newIdleTimer(c.owner.settings.ChannelTimeout(kinds...), c.expire)
	return c
}

func (c *channel) expire() {
	if c.untrack() {
		c.owner.log.Info("closing an idle channel")
		_ = c.Channel.Close() // the client may have been first
	}
}

func (c *channel) untrack() (wasOpen bool) {
	a := &c.owner.activity
	a.Lock()
	defer a.Unlock()
	wasOpen = a.open[c]
	delete(a.open, c)
	if wasOpen && len(a.open) == 0 {
		a.unused.touch()
	}
	return wasOpen
}

func (c *channel) Close() error {
	c.untrack()
	return c.Channel.Close()
}

func (c *channel) Read(p []byte) (int, error)  { return c.noticed(c.Channel.Read(p)) }
func (c *channel) Write(p []byte) (int, error) { return c.noticed(c.Channel.Write(p)) }
func (c *channel) Stderr() io.ReadWriter       { return errorStream{c.Channel.Stderr(), c} }

func (c *channel) noticed(n int, err error) (int, error) {
	if n > 0 {
		c.idle.touch()
		c.owner.activity.quiet.touch()
	}
	return n, err
}

type errorStream struct {
	io.ReadWriter
	channel *channel
}

func (s errorStream) Write(p []byte) (int, error) { return s.channel.noticed(s.ReadWriter.Write(p)) }

// checkClient closes the connection when the client has gone without a word, so that its
// programs do not run on for nobody.
func (c *connection) checkClient() {
	interval, misses := c.settings.Time("clientaliveinterval"), c.settings.Number("clientalivecountmax")
	patience := time.Duration(min(float64(interval)*float64(misses), float64(1<<62)))
	for range time.Tick(interval) { // nil for an interval of 0
		silence := newIdleTimer(patience, func() {
			c.log.Warn("keepalive timed out")
			_ = c.ssh.Close() // it may be closed already
		})
		_, _, err := c.ssh.SendRequest("keepalive@openssh.com", true, nil)
		silence.stop()
		if err != nil {
			return
		}
	}
}
