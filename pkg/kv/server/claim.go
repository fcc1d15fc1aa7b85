package server

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A founder that has lost its disk cannot know of its earlier cluster. Only that cluster's members can
// tell it, by calling its address: see fence.

// isLeaderless holds for a learner too, which never forgets its last leader.
func (s *Server) isLeaderless() bool {
	leader := s.Leader()
	return leader != s.ID() && (leader == 0 || !s.alive(leader))
}

// claimWithoutLeader polls the members in the leader's place.
func (s *Server) claimWithoutLeader(ctx context.Context) error {
	if s.isLeaderless() {
		s.poll(ctx)
	}
	return nil
}

func (s *Server) noteCallers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/raft") {
			s.isExpected.Store(true)
		}
		next.ServeHTTP(w, r)
	})
}

// awaitClaim comes BEFORE a new store of one member serves clients. Members call a lost one ten times a
// second. If one does, the store waits for its claim.
func (s *Server) awaitClaim() {
	hasDefaultURL := slices.Equal(s.config.PeerURLs, Config{}.withDefaults().PeerURLs) // no other host reaches that
	if !s.sole.Load() || s.me.Restored || hasDefaultURL {
		return
	}
	const listenFor = 150 * time.Millisecond
	began := time.Now()
	for s.ctx.Err() == nil && !s.hasAlarm(etcdserverpb.AlarmType_CORRUPT) {
		limit := listenFor
		if s.isExpected.Load() {
			limit += 5 * s.config.Election
		}
		if time.Since(began) >= limit {
			return
		}
		time.Sleep(listenFor / 10)
	}
}

var errStillClaimed = status.Error(codes.FailedPrecondition, "cannot disarm CORRUPT: this is a second store, and its earlier cluster still runs; "+
	"have this member rejoin that or, to keep this store, stop the earlier members and try again in a few seconds")

// liftsFence reports whether a request, which may be nil, would admit writes until the next claim.
func (s *Server) liftsFence(r *etcdserverpb.AlarmRequest) bool {
	if r.GetAction() != etcdserverpb.AlarmRequest_DEACTIVATE || r.GetAlarm() != etcdserverpb.AlarmType_CORRUPT {
		return false
	}
	last := s.lastClaim.Load()
	return last != nil && time.Since(*last) < 3*s.config.Election
}
