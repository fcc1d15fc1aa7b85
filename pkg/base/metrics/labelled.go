package metrics

import (
	"maps"
	"sync"
	"time"
)

// Histograms holds a latency histogram, from 0.1 ms to 52 s, for each label value that was
// observed. The caller bounds the number of values. The zero value is ready to use.
type Histograms[L comparable] struct {
	mu      sync.Mutex
	byLabel map[L]*Histogram
}

// Observe counts a duration.
func (h *Histograms[L]) Observe(label L, d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	one := h.byLabel[label]
	if one == nil {
		if h.byLabel == nil {
			h.byLabel = map[L]*Histogram{}
		}
		one = NewHistogram(100*time.Microsecond, 20)
		h.byLabel[label] = one
	}
	one.Observe(d)
}

// All returns the histograms by label value.
func (h *Histograms[L]) All() map[L]*Histogram {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.byLabel)
}

// Counters counts by a label value that clients choose. The zero value is ready to use.
type Counters[L comparable] struct {
	mu      sync.Mutex
	byLabel map[L]uint64
}

const maxLabels = 64

// Add counts one for label, or for overflow if there are too many different labels.
func (c *Counters[L]) Add(label, overflow L) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byLabel == nil {
		c.byLabel = map[L]uint64{}
	}
	if len(c.byLabel) >= maxLabels && c.byLabel[label] == 0 {
		label = overflow
	}
	c.byLabel[label]++
}

// All returns the counts by label value.
func (c *Counters[L]) All() map[L]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.byLabel)
}
