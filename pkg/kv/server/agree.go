package server

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/membershippb"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// agreeOnVersion commits the oldest etcd version among the members, for clients that want to
// know what they may use, and the lowest feature level, for the members themselves.
func (s *Server) agreeOnVersion(ctx context.Context) error {
	if _, err := s.Read(ctx); err != nil {
		return err
	}
	applied, c := s.Applied(), s.Cluster()
	reports, oldest := s.poll(ctx)
	if next, propose := c.Negotiate(reports, applied, newFounding(0)); propose {
		if err := s.agree(ctx, next); err != nil {
			return err
		}
		s.config.Log.WithField("feature-level", next.Level).Info("agreed on the cluster's feature level")
	}
	if oldest == c.Version || c.Version != "" && len(reports) < len(c.Members) {
		return nil
	}
	_, err := s.Do(ctx, &etcdserverpb.InternalRaftRequest{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: oldest}})
	return err
}

func (s *Server) agree(ctx context.Context, next cluster.Agreement) error {
	r, err := next.Request()
	if err == nil {
		_, err = s.Do(ctx, r)
	}
	return err
}

func newFounding(retention time.Duration) cluster.Founding {
	return cluster.Founding{ID: rand.Uint64() | 1, Time: time.Now().UnixNano(), Retention: retention}
}

// found gives a new cluster its founding, and has it on this member's disk BEFORE the member
// counts as known. Until then, members of an earlier founding refuse it as one that lost its data.
func (s *Server) found(ctx context.Context) error {
	if c := s.Cluster(); c.Agreement.Founding.ID == 0 && c.Unused() {
		if err := s.agree(ctx, cluster.Agreement{Level: c.Agreement.Level, Founding: newFounding(s.config.Retention)}); err != nil {
			return err
		}
	}
	if s.me.Known { // it must be able to start with a database that takes no writes
		return nil
	}
	return s.Sync(ctx)
}

// fence raises CORRUPT when the leader of an earlier founding counts this member as its own.
// The two histories never exchange entries, but both have a quorum, and clients cannot tell
// them apart. The later one stops accepting writes and keeps its data.
//
// The leader calls the addresses of its members, so it does not matter which ID it expects there: that
// changes when a member rejoins. The cluster ID changes with a recovery or a restore, and FirstID then
// tells a member that has lost its data from a stranger.
//
// If the earlier founding has lost its quorum with this member, any of its members claims it. That counts
// only against a member that has founded a store by itself.
func (s *Server) fence(ctx context.Context, r versionRequest) error {
	ours, theirs := s.Cluster().Agreement.Founding, r.From.Agreement.Founding
	wasMember := r.FirstID == s.ID() && !s.me.Restored
	foundedAlone := s.sole.Load() && !s.me.Restored
	hasSay := r.Leader || r.Leaderless && foundedAlone
	claimed := hasSay && (r.From.Cluster == s.ClusterID() || wasMember)
	if !claimed || !ours.Foreign(theirs) || ours.Time < theirs.Time || s.Leader() == 0 {
		return nil
	}
	s.noteClaim()
	if s.hasAlarm(etcdserverpb.AlarmType_CORRUPT) {
		return nil
	}
	s.config.Log.WithField("peer", peer.Hex(r.From.Member)).Error("this member bootstrapped a new cluster while its old one is still running; " +
		"to rejoin, stop it, move its data directory away, and start it with all members in --initial-cluster; " +
		"if the others have no quorum, first run 'kvctl recover' on one of them, and add this member there")
	return s.raiseCorrupt(ctx, s.ID())
}

func (s *Server) noteClaim() {
	s.claimed.Store(true)
	s.lastClaim.Store(new(time.Now()))
	if !present(s.file(fencedFile)) {
		_ = atomicfile.Write(s.file(fencedFile), nil, 0o600) // the next claim tries again
	}
}

// firstID returns versionRequest.FirstID for a member, or 0.
func (s *Server) firstID(member uint64) uint64 {
	c := s.Cluster()
	id := cluster.MemberID(c.Member(member).GetPeerURLs(), s.config.Token, time.Time{})
	if id == member || slices.Contains(c.Removed, id) {
		return id
	}
	return 0
}

// fenceRecovered has the leader raise CORRUPT for a member that went on alone after a recovery,
// which keeps the founding and changes the cluster ID. Both sides would accept writes otherwise.
func (s *Server) fenceRecovered(ctx context.Context, r cluster.Report) {
	founding := s.Cluster().Agreement.Founding
	raised := func(a *etcdserverpb.AlarmMember) bool {
		return a.MemberID == r.Member && a.Alarm == etcdserverpb.AlarmType_CORRUPT
	}
	if s.Leader() != s.ID() || r.Cluster == s.ClusterID() || founding.ID == 0 || r.Agreement.Founding != founding || slices.ContainsFunc(s.Alarms(), raised) {
		return
	}
	s.config.Log.WithField("peer", peer.Hex(r.Member)).Error("a member was recovered into a cluster of its own, so this side refuses writes; " +
		"stop this side, or keep it with 'kvctl member remove' of that member")
	_ = s.raiseCorrupt(ctx, r.Member) // the next poll tries again
}
