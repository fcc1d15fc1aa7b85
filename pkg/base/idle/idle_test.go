package idle

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

var garbage []byte

// TestTend looks when memory is given back: at rest, but not while there is something to do.
func TestTend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		rested := 0
		go tend(ctx, func() { rested++ })
		for range 5 {
			garbage = make([]byte, 2<<20)
			time.Sleep(often)
			synctest.Wait() // tend wakes at the same moment, and has to look before there is more
		}
		if rested > 0 {
			t.Error("a busy process gave memory back")
		}
		time.Sleep(5 * often)
		if rested != 1 {
			t.Errorf("a process at rest gave memory back %d times, want once", rested)
		}
	})
}
