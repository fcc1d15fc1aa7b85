// Package tail holds the newest applied entries of a member, for continuous backups. The member
// appends and never waits: when the tail is full, its oldest entries are dropped, and the
// backup has to start again with a snapshot.
package tail

import (
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/tasks"
)

// An Entry is an entry of the Raft log, as it was applied.
type Entry struct {
	Index, Term uint64
	Time        time.Time // when this member applied it
	Revision    int64     // of the store after it
	Data        []byte    // the request; empty for what does not change the store. It must not be changed
}

// overhead is the memory of an Entry beside its data.
const overhead = 128

// A Tail is consecutive entries. Its methods may be called from several goroutines.
type Tail struct {
	limit   int
	filling chan struct{}
	demands chan Demand

	mu      sync.Mutex
	entries []Entry
	bytes   int
	shipped uint64
}

// New returns a tail that takes about limit bytes of memory at most.
func New(limit int) *Tail {
	return &Tail{limit: limit, filling: make(chan struct{}, 1), demands: make(chan Demand)}
}

// Append adds the next entry. After a gap, as a snapshot leaves it, the older ones are dropped.
func (t *Tail) Append(e Entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := len(t.entries); n > 0 && t.entries[n-1].Index+1 != e.Index {
		t.entries, t.bytes = nil, 0
	}
	before := t.bytes
	t.entries = append(t.entries, e)
	t.bytes += len(e.Data) + overhead
	for t.bytes > t.limit && len(t.entries) > 1 {
		t.dropOldest()
	}
	if mark := t.limit / 8; before < mark && t.bytes >= mark {
		tasks.Wake(t.filling)
	}
}

func (t *Tail) dropOldest() {
	t.bytes -= len(t.entries[0].Data) + overhead
	t.entries[0] = Entry{}
	t.entries = t.entries[1:]
}

// Filling yields when the tail has grown to an eighth of its limit.
func (t *Tail) Filling() <-chan struct{} { return t.filling }

// Large reports whether the tail is still at least that large.
func (t *Tail) Large() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bytes >= t.limit/8
}

// From returns the entries from an index on, until they have maxBytes; at least one, unless the
// index has not been applied yet. ok is false if that entry has been dropped.
func (t *Tail) From(index uint64, maxBytes int) (entries []Entry, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.entries) == 0 || index < t.entries[0].Index {
		return nil, false
	}
	rest := t.entries[min(index-t.entries[0].Index, uint64(len(t.entries))):]
	count := 0
	for size := 0; count < len(rest) && (count == 0 || size < maxBytes); count++ {
		size += len(rest[count].Data) + overhead
	}
	return slices.Clone(rest[:count]), true
}

// Newest returns the index of the last entry, or 0.
func (t *Tail) Newest() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.entries) == 0 {
		return 0
	}
	return t.entries[len(t.entries)-1].Index
}

// Oldest returns the index of the first entry, or 0.
func (t *Tail) Oldest() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.entries) == 0 {
		return 0
	}
	return t.entries[0].Index
}

// At returns the entry of an index, if the tail has it.
func (t *Tail) At(index uint64) (Entry, bool) {
	entries, _ := t.From(index, 0)
	if len(entries) == 0 {
		return Entry{}, false
	}
	return entries[0], true
}

// Release notes that the backups reach an index, and drops the entries before it. That one stays:
// it shows a member that takes over where a backup ends.
func (t *Tail) Release(shipped uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.shipped = max(t.shipped, shipped)
	for len(t.entries) > 1 && t.entries[0].Index < shipped {
		t.dropOldest()
	}
}

// Shipped returns the highest index that Release has had.
func (t *Tail) Shipped() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.shipped
}
