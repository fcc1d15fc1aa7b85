package backend

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// lingerTime is how long a reader can still get a value that a compaction or a snapshot has taken
// from the file. Its pages cannot be reused meanwhile.
const lingerTime = 15 * time.Second

// values is what a store has whose values need not fit in memory.
type values struct {
	backend      *Backend
	small, large int64 // bytes; see mvcc.NewCache
	linger       time.Duration
	mayLinger    func() bool // nil for never

	mu     sync.Mutex // also of the transactions in past
	source *source
	past   []*pastState
}

// A pastState is the file as it was before it lost versions.
type pastState struct {
	tx    *bbolt.Tx
	end   func() error
	timer *time.Timer
}

// Cache makes the stores that Load returns keep only so many bytes of small and of large values in
// memory; see mvcc.NewCache. They read the others from the file, which has to stay open. Call it
// BEFORE Load.
func (b *Backend) Cache(small, large int64) {
	b.values = &values{backend: b, small: small, large: large, linger: lingerTime}
	b.values.source = b.values.newSource()
}

// A source is the mvcc.Source of one cache.
type source struct {
	*values
	cache    *mvcc.Cache
	replaced atomic.Bool // the file is another member's by now, which need not have its versions
}

func (s *values) newSource() *source {
	next := &source{values: s}
	next.cache = mvcc.NewCache(next, s.small, s.large)
	return next
}

// Linger lets readers get values for a while after a compaction has removed them, as long as
// affordable returns true. Meanwhile the file grows instead of reusing pages. Call it AFTER Cache.
func (b *Backend) Linger(affordable func() bool) { b.values.mayLinger = affordable }

// CacheUsage is mvcc.Cache.Usage. It returns zeros without a cache.
func (b *Backend) CacheUsage() (bytes int64, misses uint64) {
	if b.values == nil {
		return 0, 0
	}
	return b.values.current().Usage()
}

func (s *values) current() *mvcc.Cache { return s.currentSource().cache }

func (s *values) currentSource() *source {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source
}

// retire comes before the commit of a batch, and stored after it. Both do nothing without a cache.
func (s *values) retire(batch *Batch) {
	if s == nil || !s.current().Retire(batch.deleted) {
		return
	}
	if s.mayLinger != nil && s.mayLinger() {
		s.keepState()
	} else {
		s.close()
	}
}

func (s *values) stored(batch *Batch) {
	if s != nil {
		s.current().Stored(batch.added)
	}
}

// replace comes before another member's file takes the place of this one. next may be nil.
func (s *values) replace(next *source) {
	if s == nil {
		return
	}
	s.keepState()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.source.replaced.Store(true)
	s.source = cmp.Or(next, s.newSource())
}

func (s *values) keepState() {
	tx, end, err := s.backend.begin()
	if err != nil {
		return // the file is closed
	}
	state := &pastState{tx: tx, end: end}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.past = append(s.past, state)
	state.timer = time.AfterFunc(s.linger, func() { s.release(func(p *pastState) bool { return p == state }) })
}

// release ends the past states that are done.
func (s *values) release(done func(*pastState) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.past = slices.DeleteFunc(s.past, func(p *pastState) bool {
		if !done(p) {
			return false
		}
		p.timer.Stop()
		_ = p.end() // it only read
		return true
	})
}

func (s *values) close() {
	if s != nil {
		s.release(func(*pastState) bool { return true })
	}
}

func (s *source) ReadValue(v *mvcc.Version) ([]byte, error) {
	value, err := s.readOwn(v)
	if !errors.Is(err, ErrDamaged) || s.backend.borrow == nil {
		return value, err
	}
	value, err = s.backend.borrow(v)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return value, nil
}

func (s *source) readOwn(v *mvcc.Version) ([]byte, error) {
	b := s.backend
	if b.survey.Load() != nil || b.remains.Load() != nil {
		return b.search(v)
	}
	value, err := s.lookUp(v)
	switch {
	case err == nil && v.Matches(value):
		return value, nil
	case s.replaced.Load(), v.Retired() && errors.Is(err, mvcc.ErrCompacted):
		return nil, mvcc.ErrCompacted
	case err == nil, errors.Is(err, mvcc.ErrCompacted):
		err = fmt.Errorf("%w: the value of revision %d is missing or does not match its checksum", ErrDamaged, v.Mod)
	}
	if !errors.Is(b.note(err), ErrDamaged) || !b.hasLastCopy() {
		return nil, err
	}
	return b.search(v)
}

func (b *Backend) hasLastCopy() bool { return b.isLastCopy == nil || b.isLastCopy() }

// search looks for a value in a damaged file.
func (b *Backend) search(v *mvcc.Version) ([]byte, error) {
	found, err := b.surveyed()
	if err != nil {
		return nil, err
	}
	switch value := found.value(v); {
	case value != nil:
		return value, nil
	case v.Retired():
		return nil, mvcc.ErrCompacted
	case b.hasLastCopy():
		return nil, fmt.Errorf("%w: %w", ErrDamaged, mvcc.ErrLost)
	}
	return nil, ErrDamaged
}

func (s *values) lookUp(v *mvcc.Version) (value []byte, err error) {
	revision := Revision(v.Mod, v.Sub, false)
	err = s.backend.view(func(tx *bbolt.Tx) error {
		value, err = readValue(tx, revision)
		return err
	})
	if !errors.Is(err, mvcc.ErrCompacted) {
		return value, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, state := range slices.Backward(s.past) {
		value, err = readValue(state.tx, revision)
		if !errors.Is(err, mvcc.ErrCompacted) {
			break
		}
	}
	return value, err
}

func readValue(tx *bbolt.Tx, revision []byte) (value []byte, err error) {
	err = guarded(func() error {
		if err := checkRoot(tx); err != nil { // a past state has begun long ago
			return err
		}
		data, err := get(tx.Bucket([]byte(Keys)), revision)
		if err != nil {
			return err
		}
		if data == nil {
			return mvcc.ErrCompacted
		}
		var r record
		if err := r.decode(data); err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		value = slices.Clone(r.value)
		return nil
	})
	return value, err
}
