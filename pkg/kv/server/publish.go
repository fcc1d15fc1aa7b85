package server

import (
	"errors"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/clock"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/membershippb"
)

// Ready is closed when the member has found its cluster and everybody knows where clients
// reach it.
func (s *Server) Ready() <-chan struct{} { return s.ready }

// publish tells the cluster this member's name and client URLs, which may be others than at
// its last start.
func (s *Server) publish() {
	isFirstStart := !s.me.Known
	for {
		if s.ctx.Err() != nil {
			return
		}
		// The newest state counts, so that a member that was away does not take its old entry for good.
		if _, err := s.readIndex(s.ctx); err != nil {
			continue
		}
		if s.published() {
			break
		}
		if err := s.found(s.ctx); err != nil {
			clock.Sleep(s.ctx, s.config.Heartbeat) // its disk may be full
			continue
		}
		if err := s.becomeKnown(); err != nil {
			s.call(s.ctx, func() { s.fatal = err })
			return
		}
		_, err := s.Do(s.ctx, &etcdserverpb.InternalRaftRequest{ClusterMemberAttrSet: &membershippb.ClusterMemberAttrSetRequest{
			Member_ID: s.ID(), MemberAttributes: &membershippb.Attributes{Name: s.config.Name, ClientUrls: s.config.ClientURLs},
		}})
		if err != nil {
			s.config.Log.WithError(err).Debug("cannot publish the member yet")
		}
	}
	_ = os.Remove(s.file(askedFile)) // if it is there: the cluster still has this member
	s.checkPeerURLs()
	if s.config.CheckStart {
		if err := s.checkStart(s.ctx); errors.Is(err, errInconsistent) {
			s.call(s.ctx, func() { s.fatal = err })
			return
		} else if err != nil {
			s.config.Log.WithError(err).Warn("cannot compare this member's data with its peers'")
		}
	}
	if s.Cluster().Version == "" {
		if err := s.agreeOnVersion(s.ctx); err != nil {
			s.config.Log.WithError(err).Debug("cannot set the cluster version yet")
		}
	}
	if isFirstStart {
		s.awaitClaim()
	}
	s.config.Log.WithField("name", s.config.Name).Info("published local member to cluster through raft")
	close(s.ready)
}

func (s *Server) published() bool {
	m := s.Cluster().Member(s.ID())
	return m != nil && m.Name == s.config.Name && slices.Equal(m.ClientURLs, s.config.ClientURLs)
}

func (s *Server) becomeKnown() error {
	if s.me.Known {
		return nil
	}
	s.me.Known = true
	s.network.Introduce(false, s.config.PeerURLs)
	return s.me.write(s.config.Dir)
}

// checkPeerURLs gives a lone member that was created or restored with the default peer URL the
// configured one, without which no second member could reach it. Other differences are logged.
func (s *Server) checkPeerURLs() {
	stored, standard := s.Cluster().Member(s.ID()).GetPeerURLs(), Config{}.withDefaults().PeerURLs
	if slices.Equal(s.config.PeerURLs, standard) || s.Cluster().At(s.config.PeerURLs).GetID() == s.ID() {
		return
	}
	if len(s.Members()) == 1 && slices.Equal(stored, standard) && s.UpdateMember(s.ctx, s.ID(), s.config.PeerURLs) == nil {
		return
	}
	s.config.Log.WithField("peer-urls", stored).Warn("the cluster knows this member by other peer URLs than the configured ones; 'kvctl member update' changes them")
}
