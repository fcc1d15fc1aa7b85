package server

import (
	"context"
	"encoding/binary"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/raft/v3"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// reading is the loop's part about linearizable reads. One question to the leader serves all
// that came before it: from which index on is the state new enough?
type reading struct {
	readers   []*read     // for the question that is to be asked next
	asked     []*read     // for the one that is under way
	askedID   uint64      //
	askedTick uint64      //
	confirmed []confirmed // have their index, wait for it to be applied
}

type read struct {
	ready chan error // of one
	tick  uint64     // when it came
}

type confirmed struct {
	index   uint64
	readers []*read
}

// Read returns a state that holds every write that was acknowledged, by any member, before
// the call.
func (s *Server) Read(ctx context.Context) (*mvcc.View, error) {
	if s.alone.Load() && !s.inDoubt.Load() {
		return s.View(), nil
	}
	view, err := s.readIndex(ctx)
	if err == nil && s.behind.Load() {
		return nil, errBehind
	}
	return view, err
}

// readIndex waits until the member has reached all entries that were committed before the call.
func (s *Server) readIndex(ctx context.Context) (*mvcc.View, error) {
	r := &read{ready: make(chan error, 1)}
	if !s.take(func() { s.takeRead(r) }) {
		select {
		case s.reads <- r:
		case <-ctx.Done():
			return nil, ctxError(ctx)
		case <-s.ended:
			return nil, rpctypes.ErrGRPCStopped
		}
	}
	select {
	case err := <-r.ready:
		return s.View(), err
	case <-ctx.Done():
		return nil, ctxError(ctx)
	case <-s.ended:
		return nil, rpctypes.ErrGRPCStopped
	}
}

// Alone says whether Read returns at once, since no other member votes.
func (s *Server) Alone() bool { return s.alone.Load() }

// onlyVoter says whether nobody else can have acknowledged a write since this member's state:
// it leads, has applied an entry of its own term, and needs no other vote. Who could take the
// lead from it must first get its vote.
func (s *Server) onlyVoter() bool {
	m := s.members
	return len(m.Voters) == 1 && m.Voters[0] == s.me.Member && len(m.VotersOutgoing) == 0 &&
		s.leader.Load() == s.me.Member && s.term == s.raftTerm.Load()
}

func (s *Server) takeRead(r *read) {
	for _, r := range append([]*read{r}, waiting(s.reads, cap(s.reads))...) {
		r.tick = s.ticks
		s.readers = append(s.readers, r)
	}
}

func (s *Server) ask() {
	if len(s.asked) > 0 || len(s.readers) == 0 || s.leader.Load() == 0 {
		return
	}
	s.asked, s.readers = s.readers, nil
	s.askedID, s.askedTick = s.askedID+1, s.ticks
	s.replica.ReadIndex(binary.BigEndian.AppendUint64(nil, s.askedID))
}

// askAgain forgets the question that is under way: it, or its answer, was lost.
func (s *Server) askAgain() {
	s.readers, s.asked = append(s.asked, s.readers...), nil
}

func (s *Server) confirm(states []raft.ReadState) {
	for _, r := range states {
		if binary.BigEndian.Uint64(r.RequestCtx) == s.askedID && len(s.asked) > 0 {
			s.confirmed, s.asked = append(s.confirmed, confirmed{r.Index, s.asked}), nil
		}
	}
}

func (s *Server) answerReads() {
	for len(s.confirmed) > 0 && s.confirmed[0].index <= s.index {
		for _, r := range s.confirmed[0].readers {
			r.ready <- nil
		}
		s.confirmed = s.confirmed[1:]
		if !s.level {
			s.level = true
			s.proposeHeld()
		}
	}
}

func (s *Server) expireReads() {
	if len(s.asked) > 0 && s.ticks-s.askedTick > s.electionTicks()/2 {
		s.measures.SlowReads.Add(1)
		s.askAgain()
	}
	for len(s.readers) > 0 && s.ticks-s.readers[0].tick > s.timeout() {
		s.measures.FailedReads.Add(1)
		s.readers[0].ready <- rpctypes.ErrGRPCTimeout
		s.readers = s.readers[1:]
	}
}
