package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

// stallTimeout is how long a target may take nothing of a snapshot. While one is open, the
// database cannot reuse its pages.
const stallTimeout = 2 * time.Minute

// maintain takes the snapshots of a chain and deletes what has expired, beside the shipping of
// logs. newest is the chain's last snapshot, or nil. All intervals are by the monotonic clock.
func (s *Shipper) maintain(ctx context.Context, work *session, newest *catalog.Object) {
	var pruned, next time.Time
	var demand *tail.Demand
	var failed bool // the last attempt
	var wasRefused bool
	s.sweep(ctx, work.store) // or a member that is killed during each snapshot would fill the target
	looked, nextAudit := time.Now(), time.Now()
	pause := s.config.LogInterval
	if newest != nil {
		next = time.Now().Add(untilSnapshot(time.Since(newest.Time), s.config.Interval))
	}
	for {
		if newest != nil && time.Since(looked) >= 12*s.config.LogInterval {
			looked = time.Now()
			if s.vanished(ctx, newest.Name()) {
				s.config.Log.WithField("object", newest.Name()).Warn("the newest snapshot has been deleted from the target")
				newest = nil
				s.health.begin(nil)
			}
		}
		if newest != nil && !time.Now().Before(nextAudit) {
			begin := time.Now()
			if loss := s.audit(ctx, *newest); loss != nil {
				s.config.Log.WithError(loss).Warn("the newest state cannot be restored from the target: taking a new snapshot")
				newest = nil
				s.health.begin(nil)
			}
			nextAudit = time.Now().Add(max(12*s.config.LogInterval, 200*time.Since(begin))) // a long listing costs money
		}
		outdated := newest != nil && time.Until(next) <= 0 && s.tail.Newest() > newest.Last
		if newest == nil || outdated || failed || demand != nil {
			taken, err := s.takeSnapshot(ctx, work)
			s.report(ctx, snapshotTask, err)
			failed = err != nil
			if err == nil {
				newest, next = &taken, taken.Time.Add(s.config.Interval)
				pruned, pause = time.Time{}, s.config.LogInterval
				s.health.snapshotTaken(taken)
			} else {
				pause = min(2*pause, 60*s.config.LogInterval)
			}
			if demand != nil {
				demand.Answer(taken.Revision, err)
				demand = nil
			}
		}
		isRefused := s.refused.Load()
		mayBeFull := isRefused && !wasRefused
		wasRefused = isRefused
		if time.Since(pruned) >= s.pruneEvery() || mayBeFull {
			pruned = time.Now()
			s.report(ctx, pruneTask, s.prune(ctx, work.store))
		}
		select {
		case <-time.After(pause):
		case d := <-work.demands:
			demand = &d
		case <-ctx.Done():
			return
		}
	}
}

func (s *Shipper) pruneEvery() time.Duration {
	if s.config.Retention == 0 {
		return pruneInterval
	}
	return min(pruneInterval, s.config.Retention/4)
}

// untilSnapshot takes the age that the wall clock gives to another member's snapshot. One from the
// future may have any age.
func untilSnapshot(age, interval time.Duration) time.Duration {
	if age < -time.Minute {
		return 0
	}
	return interval - max(age, 0)
}

// vanished reports whether the target answers and lacks an object.
func (s *Shipper) vanished(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	if body, err := s.config.Store.Get(ctx, name); err == nil {
		_ = body.Close() // nothing was read
		return false
	}
	all, err := s.config.Store.List(ctx)
	return err == nil && !slices.ContainsFunc(all, func(info objects.Info) bool { return info.Name == name })
}

// audit returns what a listing shows to be wrong with the newest snapshot and the logs after it. A
// target that does not respond shows nothing.
func (s *Shipper) audit(ctx context.Context, snapshot catalog.Object) error {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	var shipped catalog.Object // BEFORE the listing, which need not have later ones
	s.health.change(func() { shipped = s.health.log })
	all, err := List(ctx, s.config.Store)
	history := catalog.Find(all, snapshot.Store())
	if err != nil || history == nil {
		return nil
	}
	at := slices.IndexFunc(history.Snapshots, func(o catalog.Object) bool { return o.Name() == snapshot.Name() })
	if at < 0 { // vanished tells, without relying on a listing alone
		return nil
	}
	if size := history.Snapshots[at].Size; size == 0 || size != snapshot.Size {
		return fmt.Errorf("%s is truncated to %d bytes", snapshot.Name(), size)
	}
	end := snapshot
	if logs, _ := history.Chain(snapshot).After(snapshot.Last); len(logs) > 0 {
		end = logs[len(logs)-1]
	}
	if shipped.Chain == snapshot.Chain && end.Last < shipped.Last {
		return fmt.Errorf("the log after %s is missing", end.Name())
	}
	return nil
}

func (s *Shipper) takeSnapshot(ctx context.Context, work *session) (catalog.Object, error) {
	s.uploading.Store(true)
	defer s.uploading.Store(false)
	snapshot, err := s.member.Snapshot(ctx)
	if err != nil {
		return catalog.Object{}, fmt.Errorf("cannot take a snapshot: %w", err)
	}
	defer func() { _ = snapshot.Close() }() // it was only read
	o := catalog.Object{
		Chain: work.chain, Kind: catalog.Snapshot, First: snapshot.Index, Last: snapshot.Index,
		Revision: snapshot.Revision, Time: time.Now(), Mark: s.keysMark(work.store), Encrypted: s.encrypts(),
	}
	sum := sha256.New()
	measure := writerFunc(func(p []byte) (int, error) {
		o.Size += int64(len(p))
		return sum.Write(p)
	})
	if err := s.upload(ctx, o.Name(), snapshot, measure); err != nil {
		return o, fmt.Errorf("cannot store a snapshot: %w", err)
	}
	s.storeDigest(ctx, o, hex.EncodeToString(sum.Sum(nil)))
	s.config.Log.WithField("object", o.Name()).WithField("took", time.Since(o.Time)).Info("stored a snapshot")
	return o, nil
}

// storeDigest may fail: expiry then keeps one snapshot more.
func (s *Shipper) storeDigest(ctx context.Context, o catalog.Object, digest string) {
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	if err := s.config.Store.Put(ctx, o.DigestName(), strings.NewReader(digest), int64(len(digest))); err != nil {
		s.config.Log.WithError(err).Debug("cannot store the digest of a snapshot")
	}
}

// upload streams a snapshot to the store and to sum. It gives up if the store stalls or the disk
// fills, and ends the object only when the database has been checked.
func (s *Shipper) upload(parent context.Context, name string, snapshot *backend.Snapshot, sum io.Writer) error {
	encoder, err := newEncoder()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	stalled := time.AfterFunc(stallTimeout, func() { cancel(errors.New("the target has stalled")) })
	defer stalled.Stop()
	in, out := io.Pipe()
	stored := make(chan error, 1)
	go func() { // a hung file system may keep it for ever, so the snapshot does not depend on it
		err := s.config.Store.Put(ctx, name, in, -1)
		in.CloseWithError(err)
		stored <- err
	}()
	defer context.AfterFunc(ctx, func() { out.CloseWithError(context.Cause(ctx)) })()
	wasLow := s.member.DiskLow() // then the upload is not the cause, and a backup is wanted all the more
	watched := writerFunc(func(p []byte) (int, error) {
		if !wasLow && s.member.DiskLow() {
			return 0, errors.New("this member's disk has nearly filled up meanwhile")
		}
		stalled.Reset(stallTimeout)
		return out.Write(p)
	})
	err = seal(io.MultiWriter(watched, sum), encoder, s.config.Recipients, header{Name: name}, func(w io.Writer) error {
		_, err := snapshot.WriteTo(w)
		if _, isUnreadable := errors.AsType[*fs.PathError](err); err != nil && !isUnreadable && !errors.Is(err, io.EOF) {
			return err
		}
		stalled.Stop() // the target gets nothing meanwhile
		defer stalled.Reset(stallTimeout)
		return cmp.Or(snapshot.Verify(ctx), err)
	})
	out.CloseWithError(err)
	select {
	case err := <-stored:
		return cmp.Or(context.Cause(ctx), err)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
