package runtime

import (
	"errors"
	"testing"
)

func TestFreezeRepeatsOnlyAStuckFreezer(t *testing.T) {
	stuck := errors.New("unable to freeze")
	for _, c := range []struct {
		failure, want   error
		failures, calls int
	}{
		{failure: stuck, failures: 3, calls: 4},
		{failure: stuck, failures: 1000, calls: freezeTries, want: stuck},
		{failure: ErrEnded, failures: 3, calls: 1, want: ErrEnded},
	} {
		calls := 0
		err := freeze(func() error {
			calls++
			if calls > c.failures {
				return nil
			}
			return c.failure
		})
		if !errors.Is(err, c.want) || calls != c.calls {
			t.Errorf("after %d times %q: got %v in %d calls", c.failures, c.failure, err, calls)
		}
	}
}
