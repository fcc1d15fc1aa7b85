package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
)

// A damaged member goes on voting and serving while it looks for a remedy. Only when it has one does it
// end, with a *DamageError, and its next start applies that. What a member has promised to the others is
// all in its log, so with an intact log it keeps its ID. A remedy is recorded nowhere: after a crash the
// member has either the old database or the new one, and looks again. See docs/adr/0106-kv-damage.md.

// A remedy is what the start after a *DamageError does.
type remedy int

const (
	rejoin  remedy = iota // under a new ID; see resync.go
	reopen                // the file has proved to be intact
	replace               // receivedFile takes its place
	discard               // it is emptied, to make space for a copy that another member has verified
)

// receivedFile is a new database until it is complete. Server.taking protects it, and every start of any
// release deletes it.
const receivedFile = "db.received"

// A repairer looks for a remedy, less and less often.
type repairer struct {
	*Server
	retry   backoff // it outlasts the restart, so that a disk that fails again and again causes no loop
	failure string  // the last that was logged
}

func (s *Server) repairDamage() func(context.Context) error {
	r := &repairer{Server: s}
	if s.config.Resync != nil && (s.config.Resync.remedy != discard || s.Damage() == nil) { // an empty database does not wait
		r.retry = s.config.Resync.retry
	}
	if s.resyncFailed { // each such attempt takes the member away for a while
		r.retry.delay = max(r.retry.delay, resumeWithin*s.config.Election)
	}
	r.retry.next = time.Now().Add(r.retry.delay)
	return r.check
}

func (r *repairer) check(ctx context.Context) error {
	damage := r.Damage()
	if damage == nil || !r.retry.isDue(time.Now()) {
		return nil
	}
	r.taking.Lock()
	defer r.taking.Unlock()
	isLeaderRepairing := r.download != nil && time.Since(r.download.last) < 10*r.config.Election
	if isLeaderRepairing || r.Damage() == nil {
		return nil
	}
	r.dropDownload()

	began := time.Now()
	found, err := r.findRemedy(ctx)
	r.retry.note(began, time.Now(), r.config.Election)
	if err == nil {
		return r.end(ctx, damage, found)
	}
	_ = os.Remove(r.file(receivedFile)) // if it is there
	if err.Error() != r.failure && ctx.Err() == nil {
		r.failure = err.Error()
		r.config.Log.WithError(err).Warn("cannot repair the database yet")
	}
	return nil
}

func (r *repairer) end(ctx context.Context, damage error, found remedy) error {
	_ = r.yieldLeadership(ctx) // or the others hold an election
	return r.call(ctx, func() {
		ended := r.damageError(damage)
		ended.remedy, ended.retry, ended.ownsAlarm = found, r.retry, r.ownsAlarm.Load()
		r.fatal = ended
	})
}

// needsNewID takes the failure of a repair in place, and reports whether waiting would not help.
func needsNewID(err error) bool {
	return errors.Is(err, wal.ErrDamaged) || errors.Is(err, errNoCopies) || errors.Is(err, errFitsOnlyInPlace)
}

func (s *Server) findRemedy(ctx context.Context) (remedy, error) {
	found, index, err := s.prepareDatabase(ctx)
	if err == nil {
		err = s.checkLog(ctx, index)
	}
	if !needsNewID(err) || s.sole.Load() {
		return found, err
	}
	_ = os.Remove(s.file(receivedFile)) // if it is there
	if refusal := s.checkRejoin(ctx); refusal != nil {
		return rejoin, fmt.Errorf("%w; cannot rejoin under a new ID: %w", err, refusal)
	}
	return rejoin, nil
}

// prepareDatabase tries the remedies that keep the ID, the cheapest first. It returns the entry from
// which the log has to continue.
func (s *Server) prepareDatabase(ctx context.Context) (_ remedy, index uint64, err error) {
	if !present(identityFile(s.config.Dir)) {
		return rejoin, 0, fmt.Errorf("%w: %s has been deleted", wal.ErrDamaged, identityFile(s.config.Dir))
	}
	least, err := s.lastStored(ctx)
	if err != nil {
		return rejoin, 0, err
	}
	index, err = s.backend.Recheck(ctx)
	if err == nil && index < least {
		err = errors.New("the file has lost its last commit")
	}
	if err == nil || s.sole.Load() {
		return reopen, index, err
	}

	index, noCopy := s.fetchCopy(ctx, s.network, s.lenders(), least)
	if noCopy == nil {
		return replace, index, nil
	}

	// The manifest tells what to rebuild, and lets a member start whose database is empty.
	listed, err := s.backend.SyncManifest(s.me.owner())
	if err != nil || listed < least {
		return rejoin, 0, fmt.Errorf("%w; the manifest is missing or out of date", noCopy)
	}
	index, err = s.checkReceived(s.backend.Rebuild(ctx, s.me.owner(), s.file(receivedFile), s.reserveSpace))
	if err == nil && index < least {
		err = errors.New("the end of the manifest could not be read")
	}
	if err == nil {
		return replace, index, nil
	}
	if errors.Is(noCopy, errFitsOnlyInPlace) { // that offer is old by now, and its sender may be gone
		index, noCopy = s.fetchCopy(ctx, s.network, s.lenders(), least)
	}
	switch {
	case noCopy == nil:
		return replace, index, nil
	case errors.Is(noCopy, errFitsOnlyInPlace):
		return discard, listed, nil
	}
	return rejoin, 0, fmt.Errorf("%w; cannot rebuild the file: %v", noCopy, err)
}

// lastStored returns the entry up to which the log may be released. With a damaged file, it does not move.
func (s *Server) lastStored(ctx context.Context) (index uint64, err error) {
	for {
		var isFlushing bool
		err := s.call(ctx, func() { index, isFlushing = s.storedIndex, s.flushing })
		if err != nil || !isFlushing {
			return index, err
		}
		time.Sleep(s.config.Heartbeat) // that flush began before the damage was known
	}
}

// checkLog fails if the member could not start again with a database that ends with the entry stored.
func (s *Server) checkLog(ctx context.Context, stored uint64) error {
	var unusable error
	err := s.call(ctx, func() { // so that nothing is appended meanwhile
		_, unusable = wal.Check(wal.ReadOnlyDir(s.file("log")), wal.Owner{Stored: stored, IsOnlyMember: s.sole.Load()})
	})
	return errors.Join(err, unusable)
}

// applyRemedy comes before the files are opened. Each remedy is one atomic change of the database.
func (s *Server) applyRemedy(found remedy) (err error) {
	switch found {
	case reopen:
		s.config.Log.Warn("the database is intact, although it could not be read before: check the disk")
	case replace:
		s.config.Log.WithField("file", s.keptFile()).Warn("repairing the database with the other members' data; the damaged file is kept: check the disk")
		err = backend.Replace(s.file("db"), s.file(receivedFile))
	case discard:
		s.config.Log.Warn("emptying the damaged database, since an intact copy fits only in its place")
		err = os.Truncate(s.file("db"), 0)
	}
	if err != nil {
		return fmt.Errorf("cannot repair the database: %w", err)
	}
	return nil
}
