package server

import (
	"errors"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/kv/backend"
)

// storing is the loop's part about writing the applied state to the store's own file. One
// flush is under way at a time, beside the loop.
type storing struct {
	flushing    bool
	storedIndex uint64
	lastStore   time.Time
	syncers     []syncer
	backlog     int64 // bytes of the entries applied since the last flush began
	rewrites    int64 // the rewrite.Cost of the compactions among them
	flusher     sync.WaitGroup
	flushErr    error          // of the last flush; valid after flusher.Wait
	unstored    *backend.Batch // of the flushes that have failed; the flusher's
	retryAt     time.Time      // of a flush, while the disk is full
	labelling
}

const (
	storeTime = 100 * time.Millisecond // between writes of the applied state
	behind    = 5000                   // entries kept in memory for slow members
)

// A flush is one write of the applied state, up to the entry index.
type flush struct {
	index, term uint64
	members     *raftpb.ConfState
	err         error
}

// storeInterval is longer during a stream of small writes. Each flush delays the log syncs of a
// few requests, and ten flushes a second are enough to set a single client's p99.
func (s *Server) storeInterval() time.Duration {
	if s.index-s.storedIndex >= 32 && s.backlog < 1<<20 {
		return 5 * storeTime
	}
	return storeTime
}

// store hands what was applied to the flusher, if that is free and it is worth it.
func (s *Server) store(now bool) {
	s.synced()
	if damage := s.Damage(); damage != nil {
		s.failSyncers(damage)
		s.backlog, s.rewrites = 0, 0 // it must be able to catch up and raise its alarm, which ends the writes
		return
	}
	isDue := s.swamped() || time.Since(s.lastStore) >= s.storeInterval()
	if s.storeFull.Load() {
		isDue = time.Now().After(s.retryAt)
	}
	if s.flushing || s.index == s.storedIndex || !now && !isDue {
		return
	}
	s.flushing, s.lastStore, s.rewrites = true, time.Now(), 0
	if !s.storeFull.Load() { // otherwise the backlog is what bounds the memory
		s.backlog = 0
	}
	batch, f := s.takeBatch(), flush{index: s.index, term: s.term, members: s.members}
	s.flusher.Go(func() {
		f.err = s.flush(batch, f)
		s.flushErr = f.err
		s.stored <- f
	})
}

// flushNow writes what was applied, and has the loop wait meanwhile. The log learns of it only with
// the next flush.
func (s *Server) flushNow() error {
	s.flusher.Wait()
	if s.flushErr != nil || s.Damage() != nil {
		return unlessStalled(s.flushErr)
	}
	s.backlog, s.rewrites = 0, 0
	return unlessStalled(s.flush(s.takeBatch(), flush{index: s.index, term: s.term, members: s.members}))
}

func (s *Server) flush(batch *backend.Batch, f flush) error {
	defer s.timeCommit()()
	if err := putConfState(batch, f.members); err != nil {
		return err
	}
	if s.unstored != nil {
		s.unstored.Append(batch)
		batch, s.unstored = s.unstored, nil
	}
	err := s.backend.Commit(batch, f.index, f.term)
	if err != nil {
		s.unstored = batch
	}
	return err
}

// unlessStalled returns nil for a flush that has failed on a full disk or a damaged file. The member
// goes on then: it has the state in memory, and the log keeps what leads to it.
func unlessStalled(err error) error {
	if isNoSpace(err) || errors.Is(err, backend.ErrDamaged) {
		return nil
	}
	return err
}

func isNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

func (s *Server) failSyncers(err error) {
	for _, waiting := range s.syncers {
		waiting.done <- err
	}
	s.syncers = nil
}

// flushed lets the log forget what the file has.
func (s *Server) flushed(done flush) error {
	s.flushing = false
	if isNoSpace(done.err) {
		if !s.storeFull.Swap(true) {
			s.config.Log.WithError(done.err).Warn("the database's disk is full: this member waits for free space")
		}
		s.retryAt = time.Now().Add(max(time.Second, 4*time.Since(s.lastStore))) // a failure makes bbolt read the whole file
	}
	if done.err != nil {
		s.failSyncers(done.err)
		return unlessStalled(done.err)
	}
	if s.storeFull.Swap(false) {
		s.backlog = 0
		s.config.Log.Info("the database takes writes again")
	}
	s.storedIndex = done.index
	s.synced()
	s.watchQuota()
	tasks.Wake(s.wrote)
	keep := uint64(behind)
	if len(s.Members()) == 1 {
		keep = 0
	}
	s.keepUnshipped()
	s.replica.LimitOverflow(s.overflowLimit())
	return s.replica.Stored(done.index, keep, done.members)
}

// overflowLimit gives the log of members that are catching up half of the disk space that is to spare.
func (s *Server) overflowLimit() int64 {
	const most = 16 << 30
	if len(s.Members()) == 1 || s.Leader() != s.ID() {
		return 0
	}
	free, total, err := s.config.disk(s.config.Dir)
	if err != nil {
		return 0
	}
	spare := int64(free) + s.replica.Overflow() - 2*int64(min(diskReserve, total/10))
	return min(spare/2, most)
}

// synced answers whoever waited for what is stored by now.
func (s *Server) synced() {
	for len(s.syncers) > 0 && s.syncers[0].index <= s.storedIndex {
		s.syncers[0].done <- nil
		s.syncers = s.syncers[1:]
	}
}

// close writes what was applied, unless the member failed, and closes the files.
func (s *Server) close(clean bool) error {
	if s.flushing {
		done := <-s.stored
		s.flushing, s.storedIndex = false, done.index
		clean = clean && done.err == nil
	}
	var err error
	if clean && s.index > s.storedIndex {
		err = unlessStalled(s.flush(s.takeBatch(), flush{index: s.index, term: s.term, members: s.members}))
	}
	return errors.Join(err, s.closeFiles())
}

func (s *Server) closeFiles() error {
	var err error
	if s.log != nil {
		err = s.log.Close()
	}
	if s.overflow != nil {
		err = errors.Join(err, s.overflow.Close())
	}
	if s.taking.TryLock() { // otherwise the next start removes the file
		s.dropDownload()
		s.taking.Unlock()
	}
	if s.backend != nil {
		err = errors.Join(err, s.backend.Close())
	}
	return err
}
