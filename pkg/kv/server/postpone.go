package server

import "go.etcd.io/raft/v3/raftpb"

// A follower can write entries to its log much faster than it stores them, above all while it
// catches up. So it leaves the leader's appends unanswered while its flusher is too far behind,
// and the leader stops sending. Heartbeats and votes go on.

const (
	// maxPostponed is a little more than the bytes that a leader sends without a response.
	maxPostponed = 40 << 20
	messageCost  = 512 // bytes of memory beside the entries
	// maxSilence is after how many ticks without the leader its appends are dropped. Each would
	// make raft believe that it is alive, and put off the election.
	maxSilence = 3
)

// postponing is the loop's part about appends that wait for the flusher.
type postponing struct {
	postponed      []*raftpb.Message
	postponedBytes int64
	arrived        int64  // bytes of the appends that raft has got since the last work
	heardTick      uint64 // when the last append or heartbeat came
}

func messageSize(m *raftpb.Message) int64 {
	size := int64(messageCost)
	for _, e := range m.Entries {
		size += int64(len(e.Data))
	}
	return size
}

func (s *Server) takesAppends() bool { return !s.swamped() && s.arrived < s.backlogLimit()/4 }

// postpone reports whether a message has to wait. Beyond the limit it is lost, and raft repeats it.
func (s *Server) postpone(m *raftpb.Message) bool {
	isAppend := m.GetType() == raftpb.MsgApp
	if isAppend || m.GetType() == raftpb.MsgHeartbeat {
		s.heardTick = s.ticks
		s.dropSuperseded(m)
	}
	if !isAppend {
		return false
	}
	size := messageSize(m)
	if len(s.postponed) == 0 && s.takesAppends() {
		s.arrived += size
		return false
	}
	if s.postponedBytes < maxPostponed {
		s.postponed = append(s.postponed, m)
		s.postponedBytes += size
	}
	return true
}

// dropSuperseded forgets the appends of earlier leaders, and one that m repeats: a leader that probes
// sends the same after each heartbeat. None was acknowledged, so this is like a loss in the network.
func (s *Server) dropSuperseded(m *raftpb.Message) {
	if len(s.postponed) == 0 {
		return
	}
	at := len(s.postponed) - 1
	last := s.postponed[at]
	repeats := m.GetType() == raftpb.MsgApp && m.GetTerm() == last.GetTerm() && m.GetIndex() == last.GetIndex()
	if m.GetTerm() > last.GetTerm() {
		s.postponed, s.postponedBytes = nil, 0
	} else if repeats {
		s.postponed = s.postponed[:at]
		s.postponedBytes -= messageSize(last)
	}
}

// expirePostponed forgets the appends of a leader that has fallen silent.
func (s *Server) expirePostponed() {
	if s.ticks-s.heardTick > maxSilence {
		s.postponed, s.postponedBytes = nil, 0
	}
}

// resume gives raft the next appends that have waited, and reports whether there were any.
func (s *Server) resume() bool {
	s.arrived = 0
	for len(s.postponed) > 0 && s.takesAppends() {
		m := s.postponed[0]
		s.postponed[0], s.postponed = nil, s.postponed[1:]
		size := messageSize(m)
		s.postponedBytes -= size
		s.arrived += size
		s.stepNow(m)
	}
	return s.arrived > 0
}
