package server

import (
	"context"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// steer gives votes to learners when the members need that.
func (s *Server) steer() func(context.Context) error {
	seen := map[uint64]time.Time{}
	since := time.Now()
	var even evenVoters
	return func(ctx context.Context) error {
		if s.stopping.Load() {
			return nil // HandOver decides
		}
		now := time.Now()
		if now.Sub(since) > 3*s.config.Election { // another one led meanwhile
			clear(seen)
			even = evenVoters{}
		}
		since = now
		status, err := s.progress(ctx)
		if err != nil {
			return err
		}
		health := map[uint64]cluster.Health{}
		for _, m := range s.Members() {
			p := status.Progress[m.ID]
			if m.ID == s.ID() || p.RecentActive || seen[m.ID].IsZero() {
				seen[m.ID] = now
			}
			health[m.ID] = cluster.Health{Current: current(status, m.ID), Leads: m.ID == s.ID(), Away: now.Sub(seen[m.ID])}
		}
		// One moment without an answer is not yet being away.
		for id, h := range health {
			if h.Away <= 2*s.config.Election {
				h.Away = 0
				health[id] = h
			}
		}
		steps := s.Cluster().Plan(s.config.Policy, health)
		if len(steps) > 0 { // worth asking the learners how they are
			fit := s.fitMembers(ctx, s.Cluster().Learners())
			for id, h := range health {
				h.Current = h.Current && slices.Contains(fit, id)
				health[id] = h
			}
			steps = s.Cluster().Plan(s.config.Policy, health)
		}
		if len(steps) == 0 {
			steps = even.plan(s.Cluster(), s.config, health, now)
		}
		if len(steps) == 0 {
			return nil
		}
		for _, step := range steps {
			s.config.Log.WithField("peer", peer.Hex(step.Member.ID)).Infof("membership change: %s", step.Verb)
		}
		return s.changeMembers(ctx, steps...)
	}
}

// progress returns how far each member is. Only the leader knows.
func (s *Server) progress(ctx context.Context) (status raft.Status, err error) {
	err = s.call(ctx, func() { status = s.replica.Status() })
	return status, err
}

// current says whether a member has the log but for what is under way.
func current(status raft.Status, id uint64) bool {
	p, ok := status.Progress[id]
	return ok && p.State == tracker.StateReplicate && p.Match+maxBatch >= status.GetCommit()
}
