package server

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/replica"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
)

func (s *Server) file(name string) string { return filepath.Join(s.config.Dir, name) }

// open reads the data directory, or fills it when the member is new.
func (s *Server) open() error {
	ended := s.config.Resync
	if ended != nil && ended.remedy != rejoin {
		if err := s.applyRemedy(ended.remedy); err != nil {
			return err
		}
		if ended.remedy == discard { // BEFORE the log can take the space
			s.me = ended.me
			_ = s.copyBeforeStart() // otherwise the member runs from its manifest, and tries again
		}
		ended = nil
	}
	isNew, err := s.finishResync()
	if err == nil && !isNew {
		err = s.identify()
		if err != nil && s.config.Resync != nil {
			return s.resyncWithoutFiles(err)
		}
	}
	if err != nil {
		return err
	}
	earlier := cmp.Or(ended, s.interruptedResync())
	damage := earlier
	if damage == nil || !s.me.Known {
		err := s.load()
		if !s.me.Known || !isDamage(err) {
			return err
		}
		damage = s.damageError(err)
		isInDatabase := s.backend == nil || s.Damage() != nil
		if err := s.closeFiles(); err != nil {
			return errors.Join(damage.cause, err)
		}
		s.backend, s.log, s.overflow = nil, nil, nil
		s.current.Store(nil)
		if isInDatabase {
			err := s.copyBeforeStart()
			if err == nil {
				return s.load()
			}
			if errors.Is(err, errNoSpaceForCopy) && !needsNewID(err) { // a snapshot would not fit either
				return fmt.Errorf("cannot repair the damaged database: %w", err)
			}
			s.config.Log.WithError(err).Warn("cannot repair the database")
		}
	}
	isNew, err = s.resync(damage)
	switch {
	case err != nil:
		return err
	case !isNew && damage != earlier:
		return damage.cause
	}
	s.resyncFailed = !isNew
	return s.load()
}

func isDamage(err error) bool {
	return errors.Is(err, backend.ErrDamaged) || errors.Is(err, wal.ErrDamaged) || errors.Is(err, replica.ErrMismatch)
}

// identify finds out who the member is.
func (s *Server) identify() error {
	me, err := readIdentity(s.config.Dir)
	if err != nil {
		return err
	}
	if me != nil {
		s.me = *me
	}
	if segments, _ := s.logFiles(); s.me.Known && s.hasEmptyStore() && len(segments) > 0 {
		return nil // openStore reports the damage
	}
	if err := s.checkWhole(me); err != nil || s.me.Known {
		return err
	}
	return s.settle()
}

func (s *Server) hasEmptyStore() bool { return present(s.file("db")) && !s.hasStore() }

// load opens the files of a member that has its identity.
func (s *Server) load() (err error) {
	defer mvcc.Catch(func(cause error) { err = s.advise(cause, fromRemains) })
	if err := s.openStore(s.me.Known); err != nil { // first: its lock also protects the log
		return err
	}
	s.backend.OnDamage(s.foundDamage, s.sole.Load)
	s.backend.Borrow(s.borrow)
	machine, err := apply.Load(s.backend)
	if err != nil {
		return err
	}
	s.current.Store(machine)
	s.sole.Store(len(s.Members()) == 1)
	runtime.GC() // so that reading the log reuses the memory that sorting the keys took
	state, err := s.openLog()
	if err != nil {
		return err
	}
	if err := s.startReplica(state); err != nil {
		return err
	}
	if s.me.Restored && !s.me.Known && len(machine.Cluster().Members) == 1 && len(s.config.InitialCluster) > 1 {
		s.config.Log.Warn("--initial-cluster has no effect: this store was restored as a cluster of one; to restore a cluster, pass that flag to kvctl too")
	}
	s.reportFiles()
	s.noteFootprint()
	s.backend.KeepManifest(s.me.owner())
	return s.loadLabels(state.Entries)
}

func (s *Server) reportFiles() {
	if damage := s.Damage(); damage != nil {
		s.foundDamage(damage)
	}
	if damage := s.log.Damage(); damage != nil {
		s.config.Log.WithError(damage).Error("found damage in the WAL; nothing is lost, since the database has those entries: check the disk")
	}
	if s.log.DroppedUnsure() {
		s.config.Log.Warn("dropped an incomplete last write from the WAL; after a power cut, that cannot be told from an acknowledged write that the disk has damaged")
	}
}

// openStore takes a damaged database only if asked to.
func (s *Server) openStore(evenDamaged bool) (err error) {
	small, large := s.config.cacheSizes()
	if evenDamaged && s.hasEmptyStore() {
		err = fmt.Errorf("cannot open %s: %w: it is empty", s.file("db"), backend.ErrDamaged)
	} else {
		s.backend, err = backend.OpenCached(s.file("db"), small, large)
	}
	if damage := err; evenDamaged && errors.Is(damage, backend.ErrDamaged) {
		s.backend, err = backend.OpenDamaged(s.file("db"), s.me.owner(), damage, small, large)
		if errors.Is(err, backend.ErrDamaged) {
			err = damage
		}
	}
	if errors.Is(err, backend.ErrDamaged) {
		return s.advise(err, fromRemains)
	}
	if err != nil {
		return err
	}
	s.backend.Linger(s.hasSpaceForACopy)
	s.members, err = decodeConfState(s.backend.Get(backend.Meta, backend.MetaConfState))
	// A crash may have left half a snapshot, and the store's file may be new.
	return errors.Join(err, os.RemoveAll(s.file(receivedFile)), atomicfile.SyncDir(s.config.Dir))
}

func (s *Server) openLog() (state wal.State, err error) {
	dir, err := wal.NewDir(s.file("log"), wal.SegmentSize)
	if err != nil {
		return state, err
	}
	stored, _ := s.backend.Index()
	log, state, err := wal.OpenAfter(dir, wal.SegmentSize, wal.Owner{Stored: stored, Wanted: s.firstLabelled(stored), IsOnlyMember: s.sole.Load()})
	if errors.Is(err, wal.ErrDamaged) {
		return state, s.advise(err, fromRemains)
	}
	if err != nil {
		return state, err
	}
	log.Wrote = func(size int, took time.Duration) {
		s.measures.wrote(size, took)
		if s.logFull.Load() {
			s.logFull.Store(false)
		}
	}
	s.log, s.logDir = log, dir
	return state, nil
}

// startReplica goes on from where the store and the log end.
func (s *Server) startReplica(state wal.State) (err error) {
	index, term := s.backend.Index()
	s.index, s.term, s.storedIndex = index, term, index
	s.applied.Store(index)
	if s.overflow, err = openScratch(s.file("log.overflow")); err != nil {
		return err
	}
	s.replica, err = replica.New(replica.Config{
		ID: s.me.Member, ElectionTicks: int(s.config.Election / s.config.Heartbeat), PreVote: true,
		Index: index, Term: term, Members: s.members, Logger: raftLog{s.config.Log}, KeepBytes: int(s.config.MemoryQuota / 8),
		Overflow: s.overflow,
	}, s.log, state)
	if errors.Is(err, replica.ErrMismatch) {
		return s.advise(err, fromRemains)
	}
	if err != nil {
		return err
	}
	hard := s.replica.Status().HardState
	s.raftTerm.Store(hard.GetTerm())
	s.committed.Store(hard.GetCommit())
	return nil
}

// openScratch returns a file without a name, which is gone when it is closed.
func openScratch(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// writeFirst makes the state that every first member begins with, as if entry 1 had made it. It
// returns the file's ContentHash.
func (s *Server) writeFirst(first *cluster.Cluster) (content uint64, err error) {
	if err := os.MkdirAll(s.file("log"), 0o700); err != nil {
		return 0, fmt.Errorf("cannot create the data directory: %w", err)
	}
	file, err := backend.OpenCached(s.file("db"), 0, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	machine, err := apply.Load(file)
	if err != nil {
		return 0, err
	}
	if err := machine.SetCluster(first); err != nil {
		return 0, err
	}
	batch := machine.TakeBatch()
	if err := putConfState(batch, first.ConfState()); err != nil {
		return 0, err
	}
	if err := file.Commit(batch, 1, 1); err != nil {
		return 0, err
	}
	return file.ContentHash()
}
