package appstatus

import (
	"context"
	"sync"
	"time"
)

// A memo keeps what is expensive to find out, for a Reader that is used again and again.
type memo[T any] struct {
	mu      sync.Mutex
	entries map[string]memoEntry[T] // by application
}

type memoEntry[T any] struct {
	value    T
	revision int
	ends     time.Time
}

// get calls find for a new revision, or when the value has reached an age.
func (m *memo[T]) get(ctx context.Context, f *facts, age time.Duration, find func() T) T {
	m.mu.Lock()
	e := m.entries[f.Name]
	m.mu.Unlock()
	if e.revision == f.Goal().Number && f.Now.Before(e.ends) {
		return e.value
	}
	value := find()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.entries == nil {
		m.entries = map[string]memoEntry[T]{}
	}
	if ctx.Err() == nil && f.Settled() {
		m.entries[f.Name] = memoEntry[T]{value, f.Goal().Number, f.Now.Add(age)}
	}
	return value
}
