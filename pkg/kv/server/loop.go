package server

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/replica"
)

// loop is what only the holder of the turn touches.
type loop struct {
	index, term uint64 // last applied entry
	members     *raftpb.ConfState
	ticks       uint64 // since the start: the clock of what waits

	pacing
	proposing
	forwarding
	gathering
	postponing
	reading
	storing

	weighed  int64              // revision at which the store was last held against its quota
	alarming *proposal          // the last that raised NOSPACE for a quota
	lost     []uint64           // members whose messages could not be sent
	received *backend.Candidate // the snapshot that is being installed
	leaveAt  uint64             // tick at which a removed member ends; 0 for the others
	fatal    error              // ends the loop
}

// run has the turn when it begins, and again when it ends.
func (s *Server) run(ctx context.Context) error {
	s.nextID, s.askedID = rand.Uint64(), rand.Uint64() // so that no two members use the same
	s.ticker, s.resting = time.NewTicker(s.config.Heartbeat), false
	defer s.ticker.Stop()
	if len(s.members.Voters) == 1 && s.members.Voters[0] == s.me.Member {
		if err := s.replica.Campaign(); err != nil { // nobody else could want to lead
			return err
		}
	}
	defer s.alone.Store(false)
	for {
		if s.fatal != nil {
			return s.fatal // BEFORE any more work, which would go on behind an entry that failed
		}
		if err := s.work(); err != nil {
			return err
		}
		s.beginGathering()
		proposals, forwarded, gathered := s.proposals, s.forwarded, s.gathered
		if gathered != nil || s.swamped() {
			proposals, forwarded = nil, nil
		}
		if s.full() {
			proposals = nil
		}
		s.turn.Unlock()
		select {
		case <-ctx.Done():
			s.turn.Lock()
			return s.fatal
		case p := <-proposals:
			runtime.Gosched() // handlers that are ready to run join the batch
			s.turn.Lock()
			s.stepWaiting() // one sync serves both
			s.propose(p)
		case m := <-forwarded:
			s.turn.Lock()
			s.stepWaiting()
			s.proposeRound(nil, []*raftpb.Message{m})
		case <-gathered:
			s.turn.Lock()
			s.gathered = nil
			s.stepWaiting()
			s.proposeRound(nil, nil)
		case r := <-s.reads:
			s.turn.Lock()
			s.takeRead(r)
		case m := <-s.messages:
			s.turn.Lock()
			s.step(m)
			if !s.gathers() {
				s.proposeRound(nil, nil)
			}
		case call := <-s.calls:
			s.turn.Lock()
			call()
		case <-s.ticker.C:
			s.turn.Lock()
			if err := s.tick(); err != nil {
				return err
			}
		case done := <-s.stored:
			s.turn.Lock()
			if err := s.flushed(done); err != nil {
				return err
			}
		}
	}
}

// take has the caller do what the loop would do with something new, and says false when that
// is busy. For a lone request it saves the way to another goroutine and back, which may take
// longer than the disk.
func (s *Server) take(begin func()) bool {
	if !s.turn.TryLock() {
		return false
	}
	defer s.turn.Unlock()
	if s.fatal != nil || s.full() {
		return false
	}
	begin()
	if s.fatal = s.work(); s.fatal != nil {
		s.background.Go(func() { s.call(s.ctx, func() {}) }) // the loop is to see it
	}
	return true
}

// step takes m and all messages behind it, so that one write makes them durable.
func (s *Server) step(m *raftpb.Message) {
	s.stepOne(m)
	s.stepWaiting()
}

func (s *Server) stepWaiting() {
	for range len(s.messages) {
		s.stepOne(<-s.messages)
	}
}

func (s *Server) stepOne(m *raftpb.Message) {
	if !s.postpone(m) {
		s.stepNow(m)
	}
}

func (s *Server) stepNow(m *raftpb.Message) {
	if m.GetType() == returned {
		s.takeBack(m)
	} else if err := s.replica.Step(m); errors.Is(err, raft.ErrProposalDropped) {
		s.giveBack(m)
	} else if errors.Is(err, replica.ErrStaleLog) {
		s.fatal = s.advise(err, fromBackup)
	} else if err != nil {
		s.config.Log.WithError(err).Debug("message rejected")
	}
}

func (s *Server) tick() error {
	s.ticks++
	s.timeTick()
	if s.leaveAt != 0 && s.ticks >= s.leaveAt {
		return errRemoved // the others have heard of it by now
	}
	s.stepWaiting() // after a stall, the leader's heartbeats may be there
	s.replica.Tick()
	s.expireLeases(time.Now())
	s.expireProposals()
	s.expireReads()
	s.expirePostponed()
	s.planTick()
	return nil
}

// work does everything that can be done without waiting for something new.
func (s *Server) work() error {
	for {
		if err := s.takeOutput(); err != nil {
			return err
		}
		if s.resting && s.needsTicks() {
			s.endRest()
		}
		s.store(len(s.syncers) > 0)
		if !s.resume() {
			return nil
		}
	}
}

func (s *Server) takeOutput() error {
	for {
		s.ask()
		if !s.replica.HasOutput() {
			return nil
		}
		out, err := s.replica.Next(s)
		if err != nil {
			return err
		}
		for _, id := range s.lost {
			s.replica.Unreachable(id)
		}
		s.lost = s.lost[:0]
		if out.Hard != nil {
			s.raftTerm.Store(out.Hard.GetTerm())
			s.committed.Store(out.Hard.GetCommit())
		}
		if out.Soft != nil {
			s.lead(out.Soft)
		}
		s.confirm(out.Reads)
		if err := s.applyAll(out.Committed); err != nil {
			return err
		}
		s.applied.Store(s.index)
		s.alone.Store(s.onlyVoter())
		s.answerReads()
		if len(out.Committed) > 0 {
			s.notify()
			s.watchMemory()
		}
	}
}

// notify wakes who waits for Changed.
func (s *Server) notify() {
	if waited := s.changed.Swap(nil); waited != nil {
		close(*waited)
	}
}

func (s *Server) lead(soft *raft.SoftState) {
	s.level = soft.RaftState == raft.StateLeader
	if s.leader.Swap(soft.Lead) != soft.Lead && soft.Lead != 0 {
		s.measures.Leaders.Add(1)
		s.measures.LeaderSince.Store(time.Now().UnixNano())
	}
	if soft.RaftState == raft.StateLeader {
		s.machine().Leases.Lead(time.Now())
	} else {
		s.machine().Leases.Follow()
	}
	s.askAgain()
	s.proposeHeld()
}

// applyAll makes the changes of entries visible at once, and then answers who asked for them.
func (s *Server) applyAll(entries []*raftpb.Entry) (err error) {
	defer mvcc.Catch(func(cause error) { err = s.advise(cause, fromBackup) })
	store := s.machine().Store
	store.Hold()
	now := time.Now()
	for _, e := range entries {
		if err := s.apply(e); err != nil {
			return err
		}
		s.record(e, now)
	}
	store.Publish()
	for _, a := range s.answers {
		s.answer(a.id, a.result)
	}
	clear(s.answers)
	s.answers = s.answers[:0]
	return nil
}

func (s *Server) apply(e *raftpb.Entry) error {
	if e.GetType() != raftpb.EntryNormal {
		s.reach(e)
		return s.applyMembers(e)
	}
	if len(e.Data) == 0 { // a new leader's first entry
		s.reach(e)
		return nil
	}
	r, err := decodeRequest(e.Data)
	if err != nil {
		return unknownEntry(e, err)
	}
	if r.Compaction != nil {
		after, err := s.beforeCompaction() // which may store the state BEFORE this entry
		if err != nil {
			return err
		}
		defer after()
	}
	s.reach(e)
	id := r.Header.GetID()
	isAwaited := s.waiting[id] != nil
	done := s.applyRequest(r, isAwaited)
	if errors.Is(done.err, apply.ErrUnknown) {
		return unknownEntry(e, done.err)
	}
	if isAwaited {
		s.answers = append(s.answers, answer{id, done})
	}
	return nil
}

// reach makes e the last applied entry.
func (s *Server) reach(e *raftpb.Entry) {
	if e.GetTerm() != s.term {
		s.termTick = s.ticks
	}
	s.index, s.term = e.GetIndex(), e.GetTerm()
	s.backlog += int64(len(e.Data))
}

// unknownEntry stops the member: skipping an entry would make it diverge from the others.
func unknownEntry(e *raftpb.Entry, err error) error {
	return fmt.Errorf("cannot apply log entry %d: %w; a newer version of kvd wrote it: upgrade this member, its data is intact", e.GetIndex(), err)
}
