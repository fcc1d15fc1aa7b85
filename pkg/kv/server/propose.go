package server

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
)

// proposing is the loop's part about requests on their way through the log.
type proposing struct {
	nextID  uint64
	waiting map[uint64]*proposal // in the log, by the id in the request
	held    []*proposal          // could not go into the log yet: nobody leads
	revokes []*proposal          // of leases whose time is over
	answers []answer             // to requests of the entries that are being applied
}

type answer struct {
	id uint64 // in the request
	result
}

type proposal struct {
	request *etcdserverpb.InternalRaftRequest
	result  chan result // of one
	tick    uint64      // when it came
	term    uint64      // when it went into the log
}

type result struct {
	response proto.Message
	err      error
}

const maxBatch = 1000 // proposals that go into the log together

// full says that too much waits for a leader, or for the flusher, to take more.
func (s *Server) full() bool { return len(s.held) >= maxBatch || s.swamped() }

// timeout is how long a request may take, in ticks: etcd's 5 s and two elections.
func (s *Server) timeout() uint64 {
	return uint64((5*time.Second + 2*s.config.Election) / s.config.Heartbeat)
}

func (s *Server) electionTicks() uint64 { return uint64(s.config.Election / s.config.Heartbeat) }

// propose puts p, and all that waits behind it, into the log.
func (s *Server) propose(p *proposal) { s.proposeRound([]*proposal{p}, nil) }

// proposeRound puts proposals of this member and of others into the log, with all that waits
// behind them. A leader makes one message of them, so that each follower syncs once.
func (s *Server) proposeRound(batch []*proposal, forwarded []*raftpb.Message) {
	if !s.full() {
		batch = append(batch, waiting(s.proposals, maxBatch)...)
	}
	if !s.swamped() {
		forwarded = append(forwarded, waiting(s.forwarded, maxBatch)...)
	}
	for _, m := range forwarded {
		s.forwardedBytes.Add(-messageSize(m))
	}
	for _, p := range batch {
		p.tick = s.ticks
	}
	if len(s.held) == 0 && s.level && s.replica.Leads() {
		s.proposeAll(batch, forwarded...)
		return
	}
	for _, m := range forwarded {
		s.stepOne(m)
	}
	if s.held = append(s.held, batch...); len(s.held) == len(batch) {
		s.proposeHeld()
	}
}

// waiting returns what is in a queue, up to a limit. The loop and whoever took its turn may
// look at the same time.
func waiting[T any](queue <-chan T, limit int) (found []T) {
	for range limit {
		select {
		case next := <-queue:
			found = append(found, next)
		default:
			return found
		}
	}
	return found
}

// proposeAll takes forwarded messages only on the leader.
func (s *Server) proposeAll(batch []*proposal, forwarded ...*raftpb.Message) {
	data := make([][]byte, 0, len(batch))
	ids := make([]uint64, 0, len(batch))
	for _, m := range forwarded {
		for _, e := range m.Entries {
			data = append(data, e.Data)
		}
	}
	for _, p := range batch {
		s.nextID++
		if p.request.Header == nil {
			p.request.Header = &etcdserverpb.RequestHeader{}
		}
		p.request.Header.ID = s.nextID
		encoded, err := proto.Marshal(p.request)
		if err != nil {
			p.result <- result{err: fmt.Errorf("cannot encode a request: %w", err)}
			continue
		}
		p.term = s.raftTerm.Load()
		s.waiting[s.nextID] = p
		data, ids = append(data, encoded), append(ids, s.nextID)
	}
	if len(data) == 0 {
		return // raft panics on an empty proposal
	}
	err := s.replica.Propose(data)
	if err == nil {
		return
	}
	for _, m := range forwarded {
		s.giveBack(m)
	}
	for _, id := range ids {
		if errors.Is(err, raft.ErrProposalDropped) {
			s.held = append(s.held, s.waiting[id])
		} else {
			s.waiting[id].result <- result{err: err}
		}
		delete(s.waiting, id)
	}
}

// answer wakes whoever waits for a request. What it did has to be in place BEFORE.
func (s *Server) answer(id uint64, r result) {
	if p := s.waiting[id]; p != nil {
		delete(s.waiting, id)
		s.applied.Store(s.index)
		p.result <- r
	}
}

// expireProposals answers those that nothing is heard of any more: raft may lose them on the
// way to the leader, or with it.
func (s *Server) expireProposals() {
	s.proposeHeld()
	for len(s.held) > 0 && s.ticks-s.held[0].tick > s.timeout() {
		s.held[0].result <- result{err: rpctypes.ErrGRPCTimeout}
		s.held = s.held[1:]
	}
	for id, p := range s.waiting {
		if s.ticks-p.tick <= s.timeout() && !s.lostWithLeader(p) {
			continue
		}
		err := rpctypes.ErrGRPCTimeout
		if p.term != s.raftTerm.Load() {
			err = rpctypes.ErrGRPCTimeoutDueToLeaderFail
		}
		s.answer(id, result{err: err})
	}
}

// expireLeases ends leases whose time is over, on the leader, some at a time. Nobody else may:
// a member that was the leader a moment ago does not know what the next one has promised.
func (s *Server) expireLeases(now time.Time) {
	isCorrupt := func(a *etcdserverpb.AlarmMember) bool { return a.Alarm == etcdserverpb.AlarmType_CORRUPT }
	if !s.replica.Leads() || slices.ContainsFunc(s.Alarms(), isCorrupt) { // the log would fill with refusals
		return
	}
	if slices.ContainsFunc(s.revokes, func(p *proposal) bool { return len(p.result) == 0 }) {
		return
	}
	s.revokes = s.revokes[:0]
	for _, id := range s.machine().Leases.Expired(now, maxBatch) {
		r := &etcdserverpb.InternalRaftRequest{
			Header:      &etcdserverpb.RequestHeader{Username: auth.Root}, // whoever wrote the keys
			LeaseRevoke: &etcdserverpb.LeaseRevokeRequest{ID: id},
		}
		s.revokes = append(s.revokes, &proposal{request: r, result: make(chan result, 1), tick: s.ticks})
	}
	if len(s.revokes) == 0 {
		return
	}
	s.measures.Expired.Add(uint64(len(s.revokes)))
	s.proposeAll(s.revokes)
	s.held = slices.DeleteFunc(s.held, func(p *proposal) bool {
		late := slices.Contains(s.revokes, p) // when it can go into the log, somebody else may lead
		if late {
			p.result <- result{err: raft.ErrProposalDropped}
		}
		return late
	})
}
