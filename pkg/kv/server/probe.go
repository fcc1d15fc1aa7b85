package server

import (
	"context"
	"errors"
	"time"
)

// stuckFlush is how long a write of the database may take before the disk counts as hung.
const stuckFlush = 2 * time.Minute

// Writable returns nil if the member could take a write now, as far as its own disks go. Read
// does not show that: the only voter serves reads from memory while a sync never returns.
func (s *Server) Writable(ctx context.Context) error {
	stuck := make(chan bool, 1)
	look := func() { stuck <- s.flushing && time.Since(s.lastStore) > stuckFlush }
	errLog := errors.New("a write to the log does not finish: check the disk")
	select {
	case s.calls <- look:
	case <-ctx.Done():
		return errLog
	case <-s.ended:
		return errors.New("the member has stopped")
	}
	select {
	case isStuck := <-stuck:
		if isStuck {
			return errors.New("a write to the database does not finish: check the disk")
		}
		return nil
	case <-ctx.Done():
		return errLog
	}
}
