package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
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
	var unsound error
	expired := history.Expired(s.config.Retention, s.idle(history), s.soundness(ctx, &unsound))
	if len(expired) == 0 {
		return unsound
	}
	for _, o := range expired {
		names := []string{o.Name()}
		if o.Kind == catalog.Snapshot { // the digest first, since no listing would find it later
			names = []string{o.DigestName(), o.Name()}
		}
		for _, name := range names {
			if err := s.config.Store.Delete(ctx, name); err != nil {
				return fmt.Errorf("cannot delete the expired %s: %w", name, err)
			}
		}
	}
	return nil
}

// idle returns how long ago the last shipped entry was applied, as far as the monotonic clock can
// vouch for it. A target that takes no more logs has nothing else to age by, so there the wall clock counts.
func (s *Shipper) idle(h *catalog.History) time.Duration {
	log := h.Logs[len(h.Logs)-1]
	if s.refused.Load() {
		return max(time.Since(log.Time), 0)
	}
	last, ok := s.tail.At(log.Last)
	if !ok {
		return 0
	}
	return min(time.Since(last.Time), time.Since(s.started)) // a time from before a restart has no monotonic reading
}

// soundness returns a function that says whether everything before a snapshot can go. It is asked
// about the newest first. A snapshot without a digest was never checked, so of those
// it takes two. It leaves in unsound why it has last said no.
func (s *Shipper) soundness(ctx context.Context, unsound *error) func(catalog.Object) bool {
	unchecked := 0
	return func(snapshot catalog.Object) bool {
		hasDigest, err := s.checkStored(ctx, snapshot)
		if err != nil {
			s.config.Log.WithError(err).WithField("object", snapshot.Name()).Warn("a snapshot in the target is damaged or unreadable: the backups before it are kept")
			*unsound = fmt.Errorf("nothing expires, since %s is damaged or unreadable: %w", snapshot.Name(), err)
			return false
		}
		if !hasDigest {
			unchecked++
		}
		return hasDigest || unchecked > 1
	}
}

// checkStored reads a snapshot back, if there is anything to compare it with.
func (s *Shipper) checkStored(ctx context.Context, snapshot catalog.Object) (hasDigest bool, err error) {
	var want bytes.Buffer
	if err := s.fetch(ctx, snapshot.DigestName(), &want, 1<<10); err != nil {
		if !s.vanished(ctx, snapshot.DigestName()) {
			return false, err
		}
		if snapshot.Encrypted {
			return false, nil
		}
		return false, Reader{Store: s.config.Store}.Snapshot(ctx, snapshot, io.Discard)
	}
	sum := sha256.New()
	if err := s.fetch(ctx, snapshot.Name(), sum, math.MaxInt64); err != nil {
		return true, err
	}
	if hex.EncodeToString(sum.Sum(nil)) != want.String() {
		return true, errors.New("it does not match its digest")
	}
	return true, nil
}

func (s *Shipper) fetch(ctx context.Context, name string, w io.Writer, limit int64) error {
	body, err := s.config.Store.Get(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // it is only read
	_, err = io.Copy(w, io.LimitReader(body, limit))
	return err
}

// sweep removes the unfinished uploads of members that were killed. Its failure is none of the
// backups': the credentials may not allow it.
func (s *Shipper) sweep(ctx context.Context, store uint64) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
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
