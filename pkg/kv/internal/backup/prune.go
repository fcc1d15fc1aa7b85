package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
)

const (
	pruneInterval = time.Hour
	// abandonedAfter is when an upload that may be another writer's is given up. If a wrong clock
	// ends one too early, its writer starts again.
	abandonedAfter = 24 * time.Hour
)

// prune deletes what has expired. It must not run during the upload of a snapshot.
func (s *Shipper) prune(ctx context.Context, store uint64) error {
	ctx, cancel := context.WithTimeout(ctx, pruneInterval/2)
	defer cancel()
	s.sweep(ctx, store)
	if s.config.Retention == 0 {
		return nil
	}
	all, err := List(ctx, s.config.Store)
	if err != nil {
		return err
	}
	history := catalog.Find(all, store)
	if history == nil || len(history.Logs) == 0 {
		return nil
	}
	var idle time.Duration
	if last, ok := s.tail.At(history.Logs[len(history.Logs)-1].Last); ok {
		idle = time.Since(last.Time) // by the monotonic clock
	}
	for _, o := range history.Expired(s.config.Retention, idle) {
		if err := s.config.Store.Delete(ctx, o.Name()); err != nil {
			return fmt.Errorf("cannot delete the expired %s: %w", o.Name(), err)
		}
	}
	return nil
}

// sweep removes the unfinished uploads of members that were killed. Its failure is none of the
// backups': the credentials may not allow it.
func (s *Shipper) sweep(ctx context.Context, store uint64) {
	err := s.config.Store.Sweep(ctx, func(name string, began time.Time) bool {
		o, ours := catalog.ParseName(name)
		if !ours {
			return false
		}
		ownSnapshot := o.Kind == catalog.Snapshot && o.Store() == store // only the leader uploads one
		return ownSnapshot || time.Since(began) > abandonedAfter
	})
	if err != nil && ctx.Err() == nil {
		s.config.Log.WithError(err).Warn("cannot remove abandoned uploads")
	}
}
