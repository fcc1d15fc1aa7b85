package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// A member that is too far behind for the log gets the leader's whole file, in parts (upload.go).

const snapshotRate = 100 << 20 // bytes on the network in a second, so that a link of 1 Gbit/s has room for others

// sendSnapshot runs beside the loop and always tells raft how it ended.
func (s *Server) sendSnapshot(m *raftpb.Message) {
	log := s.config.Log.WithField("peer", peer.Hex(m.GetTo()))
	begin := time.Now()
	ctx, cancel := s.whileLeading(m.GetTo())
	defer cancel()
	size, err := s.uploadSnapshot(ctx, m)
	if err != nil {
		log.WithError(err).Warn("cannot send a snapshot to a lagging member")
	} else {
		log.WithField("bytes", size).WithField("took", time.Since(begin)).Info("sent database snapshot")
	}
	cannotSend := s.Damage() != nil || s.storeFull.Load()
	var pause time.Duration // raft would try again at once
	switch {
	case status.Code(err) == codes.ResourceExhausted || cannotSend: // a disk is full or damaged
		pause = resumeWithin * s.config.Election
	case errors.Is(err, errFile), errors.Is(err, errBusy):
		pause = s.config.Election
	}
	clock.Sleep(ctx, pause)
	s.call(s.ctx, func() { s.replica.SnapshotSent(m.GetTo(), err == nil) })
}

func (s *Server) uploadSnapshot(ctx context.Context, m *raftpb.Message) (int64, error) {
	// The receiver must find itself among the members that the file names.
	snapshot, err := s.Snapshot(ctx)
	if err != nil {
		return 0, err
	}
	defer snapshot.Close()
	members, err := decodeConfState(snapshot.ConfState)
	if err != nil {
		return 0, err
	}
	m = proto.Clone(m).(*raftpb.Message)
	m.Snapshot.Metadata = &raftpb.SnapshotMetadata{Index: &snapshot.Index, Term: &snapshot.Term, ConfState: members}
	err = s.uploadParts(ctx, m, snapshot)
	if errors.Is(err, errFile) { // the receiver checks the file, which saves the sender from it otherwise
		err = errors.Join(err, snapshot.Verify(ctx))
	}
	return snapshot.Size, err
}

// A throttle writes no faster than snapshotRate.
type throttle struct {
	w     io.Writer
	begin time.Time
	sent  int64
}

func (t *throttle) Write(p []byte) (int, error) {
	n, err := t.w.Write(p)
	t.sent += int64(n)
	time.Sleep(time.Until(t.begin.Add(time.Duration(t.sent) * time.Second / snapshotRate)))
	return n, err
}

// offer checks a snapshot's file, and gives its message to raft.
func (s *Server) offer(ctx context.Context, m *raftpb.Message, path string) error {
	debug.FreeOSMemory() // or the garbage of the transfer would add to the keys' peak
	got, err := s.backend.Examine(path, s.fitsTwoIndexes())
	if err != nil {
		return err
	}
	if want := m.GetSnapshot().GetMetadata().GetIndex(); got.Index != want {
		return fmt.Errorf("the snapshot file ends with entry %d, not %d", got.Index, want)
	}
	if err := s.call(ctx, func() { s.received = got; s.step(m) }); err != nil {
		return err
	}
	// The loop has installed it, or raft did not want it, by the time of the next call.
	return s.call(ctx, func() { s.received = nil })
}

// fitsTwoIndexes reports whether the keys of a snapshot can be in memory beside the current ones.
func (s *Server) fitsTwoIndexes() bool {
	return s.config.MemoryQuota < 0 || s.footprint.Load() < s.config.MemoryQuota/8
}

// reload takes the applied state from the store's new file. An index that is too large to have
// twice is dropped first, and then readers wait.
func (s *Server) reload() error {
	users := s.Auth()
	load := func() error {
		machine, err := apply.Load(s.backend)
		if err != nil {
			return err
		}
		machine.Auth.Replace(users)
		s.current.Store(machine)
		s.noteFootprint()
		return nil
	}
	if s.fitsTwoIndexes() {
		return load()
	}
	s.watches.Replace(func() *mvcc.View {
		s.loading.Lock()
		defer s.loading.Unlock()
		s.outgoing.Store(outgoingOf(s.current.Load()))
		defer s.outgoing.Store(nil)
		s.current.Store(nil)
		runtime.GC()
		if err := load(); err != nil { // there is no state to give to those who wait
			panic(fmt.Errorf("cannot load the snapshot that was installed: %w", err))
		}
		return s.View()
	})
	return nil
}

// Install is for the replica, when it has accepted a snapshot from another member.
func (s *Server) Install(snapshot *raftpb.SnapshotMetadata) error {
	if s.received == nil || s.received.Index != snapshot.GetIndex() {
		return fmt.Errorf("cannot install the snapshot of entry %d: no file came with it", snapshot.GetIndex())
	}
	if s.flushing { // a flush of the old state must not end up in the new file
		if done := <-s.stored; unlessStalled(done.err) != nil {
			return done.err
		}
		s.flushing = false
	}
	if err := s.backend.InstallCandidate(s.received); err != nil {
		return err
	}
	if err := s.reload(); err != nil {
		return err
	}
	s.index, s.term, s.storedIndex = snapshot.GetIndex(), snapshot.GetTerm(), snapshot.GetIndex()
	s.members, s.backlog, s.rewrites = snapshot.ConfState, 0, 0
	s.unstored, s.flushErr = nil, nil
	s.storeFull.Store(false)
	s.inDoubt.Store(false)
	s.behind.Store(false)
	if err := s.loadLabels(nil); err != nil {
		return err
	}
	s.skipped()
	s.applied.Store(s.index)
	s.meet()
	s.notify()
	s.config.Log.WithField("index", s.index).Info("applied snapshot")
	return nil
}
