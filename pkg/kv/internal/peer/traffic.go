package peer

import (
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Traffic is what has become of the messages to one member.
type Traffic struct {
	Connected  bool
	Sent, Lost uint64 // writes that went through, and that did not
	Bytes      uint64 // in them
	Received   uint64 // bytes that came from the member
	// How long they took, in milliseconds.
	Last, Mean, Deviation, Least, Most float64
}

// traffic counts as it comes.
type traffic struct {
	mu      sync.Mutex
	seen    Traffic
	in      atomic.Uint64 // bytes
	squares float64       // of the differences to the mean: Welford's method
}

func (t *traffic) add(size int, took time.Duration, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.seen.Lost++
		return
	}
	ms := float64(took) / float64(time.Millisecond)
	t.seen.Sent++
	t.seen.Bytes += uint64(size)
	if t.seen.Sent == 1 || ms < t.seen.Least {
		t.seen.Least = ms
	}
	off := ms - t.seen.Mean
	t.seen.Mean += off / float64(t.seen.Sent)
	t.squares += off * (ms - t.seen.Mean)
	t.seen.Last, t.seen.Most = ms, max(t.seen.Most, ms)
}

// dropped counts messages that were never written.
func (t *traffic) dropped(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen.Lost += uint64(n)
}

// Traffic returns what has become of the messages to a member.
func (n *Network) Traffic(id uint64) Traffic {
	r := n.remote(id)
	if r == nil {
		return Traffic{}
	}
	r.traffic.mu.Lock()
	defer r.traffic.mu.Unlock()
	seen := r.traffic.seen
	seen.Connected, seen.Received = r.connected.Load() != nil, r.traffic.in.Load()
	if seen.Sent > 0 {
		seen.Deviation = math.Sqrt(r.traffic.squares / float64(seen.Sent))
	}
	return seen
}

// A counter counts what is read.
type counter struct {
	io.Reader
	n *atomic.Uint64
}

func (c counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.n.Add(uint64(n))
	return n, err
}
