package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
)

// AddMember adds a voter or a learner, which may then start and join. Where the leader chooses
// who votes, all begin as learners.
func (s *Server) AddMember(ctx context.Context, r *etcdserverpb.MemberAddRequest) (*etcdserverpb.Member, error) {
	if err := checkURLs(r.PeerURLs); err != nil {
		return nil, err
	}
	c, chosen := s.Cluster(), s.config.Policy.Voters > 0
	if len(c.Members) >= maxMembers {
		return nil, errTooManyMembers
	}
	if most := s.config.MaxLearners; r.IsLearner && !chosen && most > 0 && len(c.Learners()) >= most {
		return nil, rpctypes.ErrGRPCTooManyLearners
	}
	next := cluster.Member{ID: cluster.MemberID(r.PeerURLs, s.config.Token, time.Now()), PeerURLs: r.PeerURLs, IsLearner: r.IsLearner || chosen}
	if !chosen {
		err := s.checkQuorumAfter(ctx, func(steady func(uint64) bool) error { return c.CheckAdd(next.IsLearner, steady) })
		if err != nil {
			return nil, err
		}
	}
	err := s.changeMembers(ctx, cluster.Step{Verb: cluster.Add, Member: next})
	if err != nil {
		return nil, err
	}
	return s.Cluster().Member(next.ID), nil
}

// RemoveMember takes a member out for ever.
func (s *Server) RemoveMember(ctx context.Context, id uint64) error {
	if err := s.awaitMember(ctx, id); err != nil {
		return err
	}
	c, there := s.Cluster(), s.alive(id)
	if err := s.checkQuorumAfter(ctx, func(steady func(uint64) bool) error { return c.CheckRemove(id, there, steady) }); err != nil {
		return err
	}
	// A leader steps down when its removal commits. If the one other voter missed that, it could
	// never be elected, so it takes over first. It can do so only when it is the one that was asked.
	if voters := s.Cluster().Voters(); id == s.Leader() && id != s.ID() && len(voters) == 2 && slices.Contains(voters, s.ID()) {
		if err := s.takeLeadership(ctx); err != nil {
			return err
		}
	}
	if err := s.changeMembers(ctx, cluster.Step{Verb: cluster.Remove, Member: cluster.Member{ID: id}}); err != nil {
		return err
	}
	if id != s.ID() {
		_ = s.dropOrphanedAlarms(ctx) // the leader sees to it otherwise
	}
	return nil
}

// UpdateMember says where the others reach a member from now on.
func (s *Server) UpdateMember(ctx context.Context, id uint64, peerURLs []string) error {
	if err := checkURLs(peerURLs); err != nil {
		return err
	}
	return s.changeMembers(ctx, cluster.Step{Verb: cluster.Update, Member: cluster.Member{ID: id, PeerURLs: peerURLs}})
}

// awaitMember catches up with the cluster if the id is unknown here. The member may have been
// added through another one, which can apply an entry even before the leader does.
func (s *Server) awaitMember(ctx context.Context, id uint64) error {
	if s.Cluster().Member(id) != nil {
		return nil
	}
	_, err := s.Read(ctx)
	return err
}

// alive says whether this member can speak to another.
func (s *Server) alive(id uint64) bool { return id == s.ID() || s.network.Connected(id) > 0 }

// steady says whether it could do so for as long as etcd wants: 5 s, or five election timeouts
// if those are shorter.
func (s *Server) steady(id uint64) bool {
	return id == s.ID() || s.network.Connected(id) >= 5*min(s.config.Election, time.Second)
}

// PromoteMember gives a learner that has caught up its vote. The leader knows who has.
func (s *Server) PromoteMember(ctx context.Context, id uint64) error {
	if leader := s.Leader(); leader != s.ID() {
		if leader == 0 {
			return rpctypes.ErrGRPCNoLeader
		}
		return s.forwardPromotion(ctx, leader, id)
	}
	if err := s.awaitMember(ctx, id); err != nil {
		return err
	}
	m := s.Cluster().Member(id)
	switch {
	case m == nil:
		return rpctypes.ErrGRPCMemberNotFound
	case !m.IsLearner:
		return rpctypes.ErrGRPCMemberNotLearner
	}
	progress, err := s.progress(ctx)
	if err != nil {
		return err
	}
	if !current(progress, id) {
		return rpctypes.ErrGRPCLearnerNotReady
	}
	return s.changeMembers(ctx, cluster.Step{Verb: cluster.Promote, Member: cluster.Member{ID: id}})
}

// forwardPromotion reports a leader that does not respond as an outage, so that clients retry.
func (s *Server) forwardPromotion(ctx context.Context, leader, id uint64) error {
	err := s.callLeader(ctx, leader, "/members/promote", id, &struct{}{})
	if status.Code(err) != codes.Unknown { // the leader's own answer
		return err
	}
	if ctx.Err() != nil {
		return ctxError(ctx)
	}
	s.config.Log.WithError(err).Warn("cannot forward a promotion to the leader")
	return rpctypes.ErrGRPCTimeoutDueToConnectionLost
}

func checkURLs(urls []string) error {
	for _, raw := range urls {
		u, err := url.Parse(raw)
		if err != nil || u.Host+u.Path == "" || !slices.Contains([]string{"http", "https", "unix", "unixs"}, u.Scheme) {
			return rpctypes.ErrGRPCMemberBadURLs
		}
	}
	if len(urls) == 0 {
		return rpctypes.ErrGRPCMemberBadURLs
	}
	return checkURLSizes(urls)
}

// changeMembers asks for a change and waits until it counts here.
func (s *Server) changeMembers(ctx context.Context, steps ...cluster.Step) error {
	for {
		if _, err := s.Read(ctx); err != nil { // to judge by the newest members
			return err
		}
		change := cluster.Change{After: s.Cluster().Changed, Steps: steps}
		if _, err := s.Cluster().Apply(change, 0); err != nil {
			return err
		}
		if err := s.proposeChange(ctx, change); !errors.Is(err, cluster.ErrOvertaken) {
			return err
		}
	}
}

// proposeChange asks again until there is an answer: raft drops a change without a word
// while another one is under way.
func (s *Server) proposeChange(ctx context.Context, change cluster.Change) error {
	p := &proposal{result: make(chan result, 1)}
	again := time.NewTicker(s.config.Election)
	defer again.Stop()
	for {
		err := s.call(ctx, func() {
			if change.Request == 0 {
				s.nextID++
				change.Request, p.tick, p.term = s.nextID, s.ticks, s.raftTerm.Load()
				s.waiting[change.Request] = p
			}
			v2, err := change.Raft()
			if err == nil {
				err = s.replica.ProposeMembers(v2)
			}
			if err != nil {
				s.config.Log.WithError(err).Debug("membership change rejected")
			}
		})
		if err != nil {
			return err
		}
		select {
		case r := <-p.result:
			return r.err
		case <-again.C:
		case <-ctx.Done():
			return ctxError(ctx)
		case <-s.ended:
			return rpctypes.ErrGRPCStopped
		}
	}
}

// applyMembers makes a committed change of the members count.
func (s *Server) applyMembers(e *raftpb.Entry) error {
	change, v2, err := cluster.Decode(e)
	if err != nil {
		return unknownEntry(e, err)
	}
	if len(v2.Changes) == 0 { // the end of a joint change, which the leader asks for by itself
		if len(s.members.VotersOutgoing) > 0 { // not so after a recovery
			s.members = s.replica.ApplyMembers(v2)
		}
		return nil
	}
	if err = s.machine().Members(change, e.GetIndex()); err != nil {
		v2 = cluster.Refusal()
	}
	s.members = s.replica.ApplyMembers(v2)
	s.meet()
	for _, step := range change.Steps {
		if err == nil && step.Verb == cluster.Promote && s.Leader() == s.ID() {
			s.measures.Promotions.Add(1)
		}
	}
	if s.Cluster().Member(s.ID()) == nil && s.leaveAt == 0 {
		s.leaveAt = s.ticks + s.electionTicks()
	}
	s.answers = append(s.answers, answer{change.Request, result{err: err}})
	return nil
}

// putConfState notes who votes and who learns as raft sees it, in etcd's encoding.
func putConfState(batch *backend.Batch, members *raftpb.ConfState) error {
	data, err := json.Marshal(members)
	if err != nil {
		return fmt.Errorf("cannot encode the members: %w", err)
	}
	batch.Put(backend.Meta, []byte(backend.MetaConfState), data)
	return nil
}

func decodeConfState(data []byte) (*raftpb.ConfState, error) {
	members := &raftpb.ConfState{}
	if data == nil {
		return members, nil // a member that has joined and waits for its first snapshot
	}
	if err := json.Unmarshal(data, members); err != nil {
		return nil, fmt.Errorf("cannot read the members: %w", err)
	}
	return members, nil
}
