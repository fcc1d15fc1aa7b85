package server

import (
	"encoding/binary"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// forwarding is the loop's part about requests that another member has to put into the log.
type forwarding struct {
	// level says that this member leads, or has had all that was committed when it last asked
	// the present leader. One that is behind may get a snapshot with its own request in it, and
	// would never learn what came of that: so it waits.
	level    bool
	termTick uint64 // when the first entry of the present term was applied
}

// returned is the type of a message that brings proposals back to the member that had passed
// them on, by their ids in Context. Raft uses it only inside of a member.
const returned = raftpb.MsgUnreachable

// giveBack sees to proposals that are certain not to be in the log: whoever made them tries
// again. For other messages it does nothing. It needs the turn only for this member's own.
func (s *Server) giveBack(m *raftpb.Message) {
	if m.GetType() != raftpb.MsgProp {
		return
	}
	back := &raftpb.Message{Type: returned.Enum(), From: proto.Uint64(s.ID()), To: m.From}
	for _, e := range m.Entries {
		r := &etcdserverpb.InternalRaftRequest{}
		if e.GetType() == raftpb.EntryNormal && proto.Unmarshal(e.Data, r) == nil {
			back.Context = binary.BigEndian.AppendUint64(back.Context, r.Header.GetID())
		}
	}
	if m.GetFrom() == s.ID() {
		s.takeBack(back)
	} else {
		s.network.Send(back)
	}
}

func (s *Server) takeBack(m *raftpb.Message) {
	for ids := m.Context; len(ids) >= 8; ids = ids[8:] {
		id := binary.BigEndian.Uint64(ids)
		if p := s.waiting[id]; p != nil {
			delete(s.waiting, id)
			s.held = append(s.held, p)
		}
	}
}

// proposeHeld proposes what waits, when there is somebody who can take it.
func (s *Server) proposeHeld() {
	switch {
	case len(s.held) == 0 || s.leader.Load() == 0:
	case s.level:
		held := s.held
		s.held = nil
		s.proposeAll(held)
	case len(s.readers)+len(s.asked)+len(s.confirmed) == 0: // otherwise the answer comes anyway
		s.takeRead(&read{ready: make(chan error, 1)})
	}
}

// lostWithLeader says that a request went to a leader that is gone and is not in the log of
// the next one, as far as anybody can know. Who made it need not wait any longer.
func (s *Server) lostWithLeader(p *proposal) bool {
	return p.request != nil && p.term < s.term && s.ticks-s.termTick > s.electionTicks()
}

// skipped says that the member got a snapshot in the place of entries. The answers to requests
// in those do not come any more.
func (s *Server) skipped() {
	s.termTick = s.ticks
	for _, p := range s.waiting {
		p.term = 0
	}
}
