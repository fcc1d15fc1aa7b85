package mutex

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A slowStore takes a random time before and after each access.
type slowStore struct {
	mu     sync.Mutex
	values map[string]string
	random *rand.Rand
}

func newStore(seed uint64) *slowStore {
	return &slowStore{values: map[string]string{}, random: rand.New(rand.NewPCG(seed, 0))}
}

func (s *slowStore) pause(ctx context.Context, limit time.Duration) error {
	s.mu.Lock()
	d := time.Duration(s.random.Int64N(int64(limit)))
	s.mu.Unlock()
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}

func (s *slowStore) access(ctx context.Context, use func()) error {
	if err := s.pause(ctx, 300*time.Millisecond); err != nil {
		return err
	}
	s.mu.Lock()
	use()
	s.mu.Unlock()
	return s.pause(ctx, 300*time.Millisecond)
}

func (s *slowStore) Value(ctx context.Context, name string) (value string, err error) {
	err = s.access(ctx, func() { value = s.values[name] })
	return value, err
}

func (s *slowStore) SetValue(ctx context.Context, name, value string) error {
	return s.access(ctx, func() { s.values[name] = value })
}

func TestOneAtATime(t *testing.T) {
	for seed := range uint64(300) {
		synctest.Test(t, func(t *testing.T) {
			store := newStore(seed)
			var inside, overlaps atomic.Int32
			critical := func(ctx context.Context) error {
				if inside.Add(1) > 1 {
					overlaps.Add(1)
				}
				defer inside.Add(-1)
				return store.pause(ctx, hold/2)
			}
			var group sync.WaitGroup
			failures := make([]error, 2)
			for i := range failures {
				group.Go(func() { failures[i] = Do(t.Context(), store, func() {}, critical) })
			}
			dying, cancel := context.WithTimeout(t.Context(), time.Duration(seed)*10*time.Millisecond)
			defer cancel()
			_ = Do(dying, store, func() {}, critical)
			group.Wait()
			require.Zero(t, overlaps.Load(), "seed %d", seed)
			require.Equal(t, []error{nil, nil}, failures, "seed %d", seed)
		})
	}
}

func TestOnlyAnInterruptedPublisherIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, waits := newStore(1), 0
		do := func(critical func(context.Context) error) error {
			return Do(t.Context(), store, func() { waits++ }, critical)
		}
		require.ErrorIs(t, do(func(context.Context) error { return context.Canceled }), context.Canceled)
		require.ErrorIs(t, do(func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }), context.DeadlineExceeded)
		require.Zero(t, waits)

		began := time.Now()
		require.NoError(t, do(func(context.Context) error { return nil }))
		require.Equal(t, 1, waits)
		require.GreaterOrEqual(t, time.Since(began), expiry)
	})
}
