package logdriver

import (
	"bytes"
	"math"
	"sync"
)

// A Queue decouples a container from a slow destination. When it is full, new entries are
// dropped, as in Docker's mode "non-blocking".
type Queue struct {
	limit int64 // bytes
	count int64 // entries
	done  chan struct{}

	mu      sync.Mutex
	changed *sync.Cond
	entries []Entry
	size    int64 // bytes in their lines
	closed  bool
}

// NewQueue returns a queue of at most limit bytes, which calls deliver for one entry at a time.
func NewQueue(limit int64, deliver func(Entry)) *Queue {
	return newQueue(limit, math.MaxInt64, deliver)
}

func newQueue(limit, count int64, deliver func(Entry)) *Queue {
	q := &Queue{limit: limit, count: count, done: make(chan struct{})}
	q.changed = sync.NewCond(&q.mu)
	go func() {
		defer close(q.done)
		for {
			e, ok := q.take()
			if !ok {
				return
			}
			deliver(e)
		}
	}()
	return q
}

// Add copies an entry and never blocks. An empty queue takes an entry of any size.
func (q *Queue) Add(e Entry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	full := q.size+int64(len(e.Line)) > q.limit || int64(len(q.entries)) >= q.count
	if full && len(q.entries) > 0 {
		return
	}
	e.Line = bytes.Clone(e.Line)
	q.entries = append(q.entries, e)
	q.size += int64(len(e.Line))
	q.changed.Signal()
}

func (q *Queue) take() (Entry, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.entries) == 0 {
		if q.closed {
			return Entry{}, false
		}
		q.changed.Wait()
	}
	e := q.entries[0]
	q.entries[0], q.entries = Entry{}, q.entries[1:]
	q.size -= int64(len(e.Line))
	return e, true
}

// Close returns when all entries have been delivered.
func (q *Queue) Close() {
	q.mu.Lock()
	q.closed = true
	q.changed.Signal()
	q.mu.Unlock()
	<-q.done
}
