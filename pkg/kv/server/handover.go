package server

import (
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// HandOver prepares a clean stop. The member gives away the leadership and, where the leader
// chooses the voters, its vote, so that its absence costs the cluster no fault tolerance.
func (s *Server) HandOver(ctx context.Context) {
	again := s.stopping.Swap(true)
	if s.ctx.Err() != nil || s.Leader() == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*s.config.Election)
	defer cancel()
	err := s.yieldLeadership(ctx)
	if err == nil && !again && s.config.Policy.Voters > 0 {
		err = s.yieldVote(ctx)
	}
	if err != nil {
		s.config.Log.WithError(err).Warn("cannot hand over leadership or the vote before stopping")
	}
}

// yieldLeadership does nothing if this member does not lead or no other voter is fit to.
func (s *Server) yieldLeadership(ctx context.Context) error {
	if s.Leader() != s.ID() {
		return nil
	}
	fit := s.fitMembers(ctx, s.Cluster().Voters())
	ctx, cancel := context.WithTimeout(ctx, 2*s.config.Election)
	defer cancel()
	progress, err := s.progress(ctx)
	if err != nil {
		return err
	}
	for _, id := range fit {
		if id != s.ID() && current(progress, id) {
			return s.MoveLeader(ctx, id)
		}
	}
	return nil
}

// yieldVote swaps roles with a learner that has caught up, if there is one.
func (s *Server) yieldVote(ctx context.Context) error {
	for slices.Contains(s.Cluster().Voters(), s.ID()) {
		successor := s.successor(ctx)
		if successor == 0 {
			return nil
		}
		err := s.swapVote(ctx, successor)
		if errors.Is(err, rpctypes.ErrGRPCMemberNotLearner) {
			continue // another voter that is stopping took it
		}
		if err != nil {
			return err
		}
		s.config.Log.WithField("peer", peer.Hex(successor)).Info("handed the voter role to another member")
	}
	return s.until(ctx, func() (left bool) { // the joint configuration, in which this member still counts
		return s.call(ctx, func() { left = len(s.members.VotersOutgoing) == 0 }) == nil && left
	})
}

func (s *Server) successor(ctx context.Context) uint64 {
	applied := s.Applied()
	reports, _ := s.poll(ctx)
	return lists.First(s.Cluster().Learners(), func(id uint64) bool {
		r := reports[id]
		return r.Fit() && r.Applied > 0 && r.Applied+maxBatch >= applied
	})
}

func (s *Server) swapVote(ctx context.Context, successor uint64) error {
	promote := cluster.Step{Verb: cluster.Promote, Member: cluster.Member{ID: successor}}
	demote := cluster.Step{Verb: cluster.Demote, Member: cluster.Member{ID: s.ID()}}
	if s.Leader() != s.ID() {
		return s.changeMembers(ctx, promote, demote)
	}
	// No other voter could take the leadership. A leader that demotes itself may leave nobody
	// who knows that the change is committed, so the successor leads first.
	if err := s.changeMembers(ctx, promote); err != nil {
		return err
	}
	// It ignores the transfer until it has applied its promotion.
	for promoted := s.Cluster().Changed; ; {
		if reports, _ := s.poll(ctx); reports[successor].Applied >= promoted {
			break
		}
		if !clock.Sleep(ctx, s.config.Heartbeat) {
			return ctxError(ctx)
		}
	}
	if err := s.MoveLeader(ctx, successor); err != nil {
		return err
	}
	return s.changeMembers(ctx, demote)
}

// takeLeadership asks the leader to transfer to this member.
func (s *Server) takeLeadership(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*s.config.Election)
	defer cancel()
	if err := s.call(ctx, func() { s.replica.Transfer(s.ID()) }); err != nil {
		return err
	}
	return s.until(ctx, func() bool { return s.Leader() == s.ID() })
}
