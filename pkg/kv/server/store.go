package server

import (
	"errors"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"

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
	flushErr    error // of the last flush; valid after flusher.Wait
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
	if s.flushing || s.index == s.storedIndex || !now && !s.swamped() && time.Since(s.lastStore) < s.storeInterval() {
		return
	}
	s.flushing, s.lastStore, s.backlog, s.rewrites = true, time.Now(), 0, 0
	batch, f := s.machine().TakeBatch(), flush{index: s.index, term: s.term, members: s.members}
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
	if s.flushErr != nil {
		return s.flushErr
	}
	s.backlog, s.rewrites = 0, 0
	return s.flush(s.machine().TakeBatch(), flush{index: s.index, term: s.term, members: s.members})
}

func (s *Server) flush(batch *backend.Batch, f flush) error {
	defer s.timeCommit()()
	if err := putConfState(batch, f.members); err != nil {
		return err
	}
	return s.backend.Commit(batch, f.index, f.term)
}

// flushed lets the log forget what the file has.
func (s *Server) flushed(done flush) error {
	s.flushing = false
	if done.err != nil {
		return done.err
	}
	s.storedIndex = done.index
	s.synced()
	s.watchQuota()
	select {
	case s.wrote <- struct{}{}:
	default:
	}
	keep := uint64(behind)
	if len(s.Members()) == 1 {
		keep = 0
	}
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
		close(s.syncers[0].done)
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
		err = s.flush(s.machine().TakeBatch(), flush{index: s.index, term: s.term, members: s.members})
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
