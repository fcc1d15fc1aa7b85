package server

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// A round of entries costs each member a sync and several messages, however few entries it has. So
// while a busy leader waits for one round to be committed, proposals stay in their queues, and then
// enter the log together.
const (
	// minRound is how many uncommitted entries make a leader busy. Fewer clients never wait.
	minRound = 8
	// maxGather is the longest wait. Between distant members, several rounds are then under way.
	maxGather = 5 * time.Millisecond
)

// gathering is the loop's part about the next round.
type gathering struct {
	roundEnd uint64           // the last entry of the round that was waited for last
	gathered <-chan time.Time // ends the wait; nil while nothing waits
}

// beginGathering starts to wait if a large round has been written since the last wait.
func (s *Server) beginGathering() {
	committed, last := s.replica.Indexes()
	isLarge := last != s.roundEnd && last >= committed+minRound
	if s.gathered == nil && isLarge && s.replica.Leads() {
		s.roundEnd, s.gathered = last, time.After(maxGather)
	}
}

// gathers reports whether proposals still have to wait.
func (s *Server) gathers() bool {
	committed, _ := s.replica.Indexes()
	if committed >= s.roundEnd {
		s.gathered = nil
	}
	return s.gathered != nil
}

// isForwarded reports whether a message has nothing but requests of another member's clients.
func isForwarded(m *raftpb.Message) bool {
	changesMembers := func(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal }
	return m.GetType() == raftpb.MsgProp && !slices.ContainsFunc(m.Entries, changesMembers)
}

// queueForwarded runs beside the loop. It gives back what does not fit, and the sender tries again
// at its next tick. Waiting here would hold up the heartbeats and votes behind the message.
func (s *Server) queueForwarded(m *raftpb.Message) {
	size := messageSize(m)
	if before := s.forwardedBytes.Add(size) - size; before < s.backlogLimit() {
		select {
		case s.forwarded <- m:
			return
		default:
		}
	}
	s.forwardedBytes.Add(-size)
	s.giveBack(m)
}
