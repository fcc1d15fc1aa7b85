package server

import (
	"time"

	"github.com/corebox-os/corebox/pkg/base/cadence"
)

// pacing lets the only member of a store skip ticks while nothing depends on them. It has nobody
// to send heartbeats to, and the ticks would take most of its CPU time.
type pacing struct {
	ticker  *time.Ticker
	resting bool
}

// needsTicks leaves out the leases. A new lease is an entry that is not stored yet, so it ends a rest.
func (s *Server) needsTicks() bool {
	hasPeers := !s.onlyVoter() || len(s.members.Learners) > 0
	hasRequests := len(s.waiting)+len(s.held)+len(s.readers)+len(s.asked) > 0
	return hasPeers || hasRequests || s.index != s.storedIndex
}

// planTick puts the next tick off by up to an election timeout, unless a lease expires before that.
func (s *Server) planTick() {
	pause := cadence.Until(s.config.Election)
	if s.needsTicks() || len(s.machine().Leases.Expired(time.Now().Add(pause), 1)) > 0 {
		s.endRest()
		return
	}
	s.resting = true
	s.measures.lastTick = time.Time{} // the next one is not late
	s.ticker.Reset(pause)
}

func (s *Server) endRest() {
	if s.resting {
		s.resting = false
		s.ticker.Reset(s.config.Heartbeat)
	}
}
