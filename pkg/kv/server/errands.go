package server

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/version"
)

// An errand is what a member does now and then, beside the requests.
type errand struct {
	every  time.Duration // 0 for never
	leader bool          // only the one that leads does it
	do     func(context.Context) error
}

func (s *Server) errands() []errand {
	return []errand{
		{s.config.Election, true, s.agreeOnVersion},
		{s.config.Election, false, s.claimWithoutLeader},
		{s.config.Election, true, s.steer()},
		{leaseAge / 10, true, s.noteLeases},
		{s.config.Election, true, s.dropOrphanedAlarms},
		{s.config.CheckHashes, false, s.verifyStore},
		{s.config.CheckHashes, true, s.compareHashes},
		{5 * time.Second, false, s.timePeers},
		{s.config.Election, false, s.endQuotaAlarm},
		{30 * s.config.Election, true, s.defragmentInTurn()},
		{partTimeout, false, s.dropAbandonedDownload},
	}
}

// repeat does an errand until the member stops, and also whenever sooner has a value.
func (s *Server) repeat(e errand, sooner <-chan struct{}) {
	if e.every == 0 {
		return
	}
	tick := time.NewTicker(e.every)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-sooner:
		case <-s.ctx.Done():
			return
		}
		if e.leader && s.Leader() != s.ID() {
			continue
		}
		if err := e.do(s.ctx); err != nil && s.ctx.Err() == nil {
			s.config.Log.WithError(err).Debug("background task failed")
		}
	}
}

// timePeers measures how long the other members take to answer.
func (s *Server) timePeers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for _, m := range s.Members() {
		begin := time.Now()
		if m.ID != s.ID() && s.network.Call(ctx, m.ID, "/version", nil, &version.Versions{}) == nil {
			s.measures.RoundTrip(m.ID).Since(begin)
		}
	}
	return nil
}
