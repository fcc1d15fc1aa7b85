package server

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/internal/lease"
)

// Renew gives a lease its full time again and returns it in seconds. Members that do not
// lead ask the leader.
func (s *Server) Renew(ctx context.Context, id int64) (ttl int64, err error) {
	err = s.onLeader(ctx, "/lease/renew", id, &ttl, func() error {
		ttl, err = s.Leases().Renew(id, time.Now())
		if err == nil && s.Leases().Noted(id) {
			err = s.note(ctx, lease.Lease{ID: id})
		}
		return err
	})
	return ttl, err
}

// noteLeases has all members know how long leases have left that are old by now.
func (s *Server) noteLeases(ctx context.Context) error {
	aged := s.Leases().Aged(time.Now(), leaseAge, maxBatch)
	if err := s.note(ctx, aged...); err != nil {
		return err
	}
	var renewed []lease.Lease // meanwhile, by somebody who did not see the note
	for _, l := range aged {
		if _, left, err := s.Leases().Left(l.ID, time.Now()); err == nil && left > l.TTL {
			renewed = append(renewed, lease.Lease{ID: l.ID})
		}
	}
	return s.note(ctx, renewed...)
}

// leaseAge is how much longer a lease may live because another member leads.
const leaseAge = 5 * time.Minute

func (s *Server) note(ctx context.Context, left ...lease.Lease) error {
	if len(left) == 0 {
		return nil
	}
	r := &etcdserverpb.LeaseCheckpointRequest{}
	for _, l := range left {
		r.Checkpoints = append(r.Checkpoints, &etcdserverpb.LeaseCheckpoint{ID: l.ID, Remaining_TTL: l.TTL})
	}
	_, err := s.Do(ctx, &etcdserverpb.InternalRaftRequest{LeaseCheckpoint: r})
	return err
}

// TimeToLive returns how long a lease has left, and its keys when they are wanted. Members
// that do not lead ask the leader.
func (s *Server) TimeToLive(ctx context.Context, id int64, keys bool) (*etcdserverpb.LeaseTimeToLiveResponse, error) {
	if _, err := s.Read(ctx); err != nil { // for the header, and for the caller's check of who may see the keys
		return nil, err
	}
	return s.answerTimeToLive(ctx, timeToLive{id, keys})
}

type timeToLive struct {
	ID   int64 `json:"id"`
	Keys bool  `json:"keys"`
}

func (s *Server) answerTimeToLive(ctx context.Context, r timeToLive) (*etcdserverpb.LeaseTimeToLiveResponse, error) {
	resp := &etcdserverpb.LeaseTimeToLiveResponse{}
	err := s.onLeader(ctx, "/lease/left", r, resp, func() error {
		found, left, err := s.Leases().Left(r.ID, time.Now())
		if err != nil {
			return err
		}
		resp.ID, resp.TTL, resp.GrantedTTL = r.ID, left, found.TTL
		if r.Keys {
			resp.Keys = lists.Map(s.Leases().Keys(r.ID), func(key string) []byte { return []byte(key) })
		}
		return nil
	})
	resp.Header = s.Header(s.View().Rev)
	return resp, err
}

// onLeader runs f where the time of leases is counted, here or through the others' route at
// path, and again when the leader has changed. A follower does not wait for its own state, which
// may be further behind than a lease lasts.
func (s *Server) onLeader(ctx context.Context, path string, request, response any, f func() error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(s.timeout())*s.config.Heartbeat)
	defer cancel()
	for {
		changed, leader := s.Changed(), s.Leader()
		var err error
		if leader == s.ID() {
			// A leader that has been deposed without knowing must not promise anything.
			if _, err := s.Read(ctx); err != nil {
				return err
			}
			if s.Leader() != leader {
				continue
			}
			err = f()
		} else {
			err = s.callLeader(ctx, leader, path, request, response)
		}
		switch {
		case err == nil:
			return nil
		case errors.Is(err, lease.ErrNotFound):
			return rpctypes.ErrGRPCLeaseNotFound
		case status.Code(err) != codes.Unknown: // the leader's own answer
			return err
		}
		select {
		case <-changed: // whoever leads next begins with an entry
		case <-time.After(s.config.Heartbeat):
		case <-ctx.Done():
			return ctxError(ctx)
		case <-s.ended:
			return rpctypes.ErrGRPCStopped
		}
	}
}

// callLeader gives up when the leader changes: one that is frozen or cut off never responds.
func (s *Server) callLeader(ctx context.Context, leader uint64, path string, request, response any) error {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		defer cancel()
		for s.Leader() == leader {
			if !clock.Sleep(ctx, s.config.Heartbeat) {
				return
			}
		}
	})
	return s.network.Call(ctx, leader, path, request, response)
}
