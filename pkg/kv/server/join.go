package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// A member that has not taken part yet asks the others for its place. It may be one of the
// first, it may have been added since; or it was a member before and lost its data. Then it
// gets a new id: as itself, without its log, it could break what it once promised.

type joinRequest struct {
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
	// Cluster is the only one that a restored member may join; 0 for other members.
	Cluster uint64 `json:"cluster,omitempty"`
	// Space is the size of the largest database that a damaged member could save; 0 if it gives up no files.
	Space int64 `json:"space,omitempty"`
}

type seat struct {
	Cluster uint64 `json:"cluster"`
	Member  uint64 `json:"member"`
	// First says that the member begins with what it was configured with.
	First    bool             `json:"first"`
	Restored bool             `json:"restored,omitempty"` // see identity
	Peers    []cluster.Member `json:"peers"`
}

// askForSeat returns nil when nobody is there to be asked.
func (s *Server) askForSeat() (*seat, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*s.config.Election)
	defer cancel()
	var only uint64
	if s.me.Restored {
		only = s.me.Cluster
	}
	return s.askPeers(ctx, s.othersAmong(s.initialURLs(), nil), only, 0)
}

// askPeers takes a seat only in the given cluster, unless that is 0.
func (s *Server) askPeers(ctx context.Context, urls []string, only uint64, space int64) (*seat, error) {
	transport := peer.TransportFrom(s.config.PeerSource, s.config.PeerTLS, 3*s.config.Election)
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport}
	request := joinRequest{Name: s.config.Name, PeerURLs: s.config.PeerURLs, Cluster: only, Space: space}
	var refused error
	for _, url := range urls {
		found := &seat{}
		err := peer.Fetch(ctx, client, url, "/join", request, found)
		if err == nil && (request.Cluster == 0 || found.Cluster == request.Cluster) {
			return found, nil
		}
		if status.Code(err) != codes.Unknown && err != nil { // it has looked, and said no
			refused = err
		}
		s.config.Log.WithError(err).WithField("url", url).Debug("cannot join the cluster through this peer")
	}
	return nil, refused
}

// giveSeat answers a member that asks for its place.
func (s *Server) giveSeat(ctx context.Context, r joinRequest) (seat, error) {
	if err := checkURLs(r.PeerURLs); err != nil {
		return seat{}, err
	}
	if r.Cluster != 0 && r.Cluster != s.ClusterID() {
		return seat{}, errors.New("this is a different cluster")
	}
	c := s.Cluster()
	m := c.At(r.PeerURLs)
	switch {
	case m == nil:
		return seat{}, status.Errorf(codes.NotFound, "no member has the peer URL %s: add it first with 'kvctl member add'", strings.Join(r.PeerURLs, " or "))
	case len(m.ClientURLs) == 0:
		return seat{Cluster: s.ClusterID(), Member: m.ID, First: c.Changed == 0 && !s.me.Restored,
			Restored: s.me.Restored, Peers: c.JSON()}, nil
	case s.alive(m.ID):
		return seat{}, status.Errorf(codes.FailedPrecondition, "member %s at %s is running: is this a duplicate with the same address?", peer.Hex(m.ID), strings.Join(m.PeerURLs, " or "))
	}
	if err := s.checkCanSpare(ctx); err != nil {
		return seat{}, err
	}
	if err := s.checkCopyFits(ctx, r.Space); err != nil {
		return seat{}, err
	}
	s.config.Log.WithField("peer", peer.Hex(m.ID)).Warn("a member lost its data and rejoins with a new ID")
	isOwedAVote := !m.IsLearner || slices.Contains(c.Returning, m.ID) // it may lose its data again before it has one
	next := cluster.Member{ID: cluster.MemberID(r.PeerURLs, s.config.Token, time.Now()), PeerURLs: r.PeerURLs, IsLearner: true, Returning: isOwedAVote}
	err := s.changeMembers(ctx, cluster.Step{Verb: cluster.Remove, Member: cluster.Member{ID: m.ID}}, cluster.Step{Verb: cluster.Add, Member: next})
	if err != nil {
		return seat{}, err
	}
	return seat{Cluster: s.ClusterID(), Member: next.ID, Peers: s.Cluster().JSON()}, nil
}

// settle gives a member that has not taken part yet its place, and prepares its files.
func (s *Server) settle() error {
	place, err := s.askForSeat()
	if status.Code(err) == codes.Unavailable {
		return fmt.Errorf("cannot join the cluster: %s; it has no quorum: start more of its members, or run 'kvctl recover' on a survivor", status.Convert(err).Message())
	}
	if err != nil {
		return fmt.Errorf("cannot join the cluster: %s", status.Convert(err).Message())
	}
	if s.me.Member != 0 && s.hasStore() && (place == nil || place.Member == s.me.Member && place.Cluster == s.me.Cluster) {
		return nil // it was here before, and nobody knows better
	}
	if place == nil && s.config.Existing {
		return errors.New("cannot join the cluster: none of its members responds")
	}
	if err := s.clear(); err != nil {
		return err
	}
	if place != nil && !place.First {
		s.me = identity{Cluster: place.Cluster, Member: place.Member, Restored: place.Restored, Peers: place.Peers}
		return s.me.write(s.config.Dir)
	}
	first, me, err := s.config.first()
	if err != nil {
		return err
	}
	if place != nil && place.Cluster != me.Cluster {
		return fmt.Errorf("cannot join cluster %x: this member's --initial-cluster describes cluster %x", place.Cluster, me.Cluster)
	}
	// The identity comes last: without it, all of this happens again.
	if _, err := s.writeFirst(first); err != nil {
		return err
	}
	s.me = me
	return s.me.write(s.config.Dir)
}
