package server

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// errRemoved and errForgotten are what the others say to a member that must not take part
// (any more). It ends with them.
var (
	errRemoved   = status.Error(codes.PermissionDenied, "this member was permanently removed from the cluster; its data is still there. Move the data directory away before it joins again")
	errForgotten = status.Error(codes.DataLoss, "this member was part of the cluster before and has lost its data; restart it to rejoin with a new ID")
)

func (s *Server) connect() {
	s.network = peer.New(peer.Config{
		Cluster: s.me.Cluster, ID: s.me.Member, TLS: s.config.PeerTLS, Source: s.config.PeerSource, Timeout: 3 * s.config.Election,
		Receive: s.receive, Admit: s.admit, Lost: s.unreachable, Refused: s.refused, Log: s.config.Log,
		Founding: func() uint64 { return s.Cluster().Agreement.Founding.ID },
		Progress: s.standing,
	})
	s.network.Introduce(!s.me.Known, s.config.PeerURLs)
	s.meet()
}

// standing is not settled for a member that was restarted with other URLs, or for the only voter:
// its learners have nobody else to tell them where it is.
func (s *Server) standing() (applied uint64, settled bool) {
	hasOtherVoter := slices.ContainsFunc(s.Members(), func(m *etcdserverpb.Member) bool { return m.ID != s.ID() && !m.IsLearner })
	isAsRecorded := s.Cluster().At(s.config.PeerURLs).GetID() == s.ID()
	return s.Applied(), hasOtherVoter && isAsRecorded
}

// PeerHandler answers the other members. It belongs behind the peer URLs.
func (s *Server) PeerHandler() http.Handler { return s.noteCallers(s.network.Handler(s.routes())) }

// meet tells the network where the members are.
func (s *Server) meet() {
	s.sole.Store(len(s.Members()) == 1)
	urls := map[uint64][]string{}
	for _, m := range s.Members() {
		urls[m.ID] = m.PeerURLs
	}
	if len(urls) == 0 {
		for _, m := range s.me.Peers {
			urls[m.ID] = m.PeerURLs
		}
	}
	s.network.SetMembers(urls)
}

// admit says why a member may not speak to this one. One that is unknown may be newer than
// what this member knows.
func (s *Server) admit(c peer.Caller) error {
	known := s.Cluster()
	if slices.Contains(known.Removed, c.ID) {
		return errRemoved
	}
	// The only voter has missed no change. A lone founder knows that BEFORE its election. If it admitted
	// a member of its earlier cluster, that member would take it for its leader, and would not claim it.
	isLoneFounder := len(known.Members) == 1 && known.Unused()
	knowsAllMembers := s.Alone() || isLoneFounder
	if known.Member(c.ID) == nil && knowsAllMembers {
		return status.Errorf(codes.FailedPrecondition, "member %x is not in the cluster of member %x, which may have been bootstrapped again", c.ID, s.ID())
	}
	if m := known.Member(c.ID); c.New && m != nil && len(m.ClientURLs) > 0 {
		return errForgotten
	}
	return nil
}

// refused ends the member when another one knows that it must not take part.
func (s *Server) refused(ctx context.Context, err error) {
	if code := status.Code(err); code != codes.PermissionDenied && code != codes.DataLoss {
		return
	}
	if damage := s.Damage(); damage != nil && !s.resyncFailed { // it may have got a new seat, and missed the response
		err = s.damageError(errors.Join(damage, err))
	}
	s.call(ctx, func() { s.fatal = err })
}

// receive takes a message from another member. It waits when this one is busy.
func (s *Server) receive(ctx context.Context, m *raftpb.Message) error {
	if m.GetType() == raftpb.MsgSnap {
		return status.Error(codes.InvalidArgument, "a snapshot message must come with its file")
	}
	if m.GetType() == raftpb.MsgApp {
		s.measures.AppendsIn.Add(1)
	}
	if m.GetType() == raftpb.MsgPreVote {
		// Whoever was removed may not have heard of it: it does when it has to connect again.
		if err := s.admit(peer.Caller{ID: m.GetFrom()}); err != nil {
			return err
		}
	}
	if isForwarded(m) && m.GetFrom() != s.ID() {
		s.queueForwarded(m)
		return nil
	}
	select {
	case s.messages <- m:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Server) unreachable(ctx context.Context, id uint64, lost []*raftpb.Message) {
	s.call(ctx, func() {
		s.replica.Unreachable(id)
		for _, m := range lost {
			s.giveBack(m)
		}
	})
}

// Send is for the replica: it passes messages on to the network.
func (s *Server) Send(messages []*raftpb.Message) {
	for _, m := range messages {
		if m.GetType() == raftpb.MsgApp {
			s.measures.AppendsOut.Add(1)
		}
		if m.GetType() == raftpb.MsgSnap {
			s.background.Go(func() { s.sendSnapshot(m) })
		} else if !s.network.Send(m) {
			s.lost = append(s.lost, m.GetTo())
			s.giveBack(m)
		}
	}
}

// Traffic returns what has become of the messages to another member.
func (s *Server) Traffic(id uint64) peer.Traffic { return s.network.Traffic(id) }
