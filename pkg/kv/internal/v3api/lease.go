package v3api

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/kv/policy"
)

type leases struct {
	*api
	etcdserverpb.UnsafeLeaseServer
}

// minTTL is the shortest time to live, in seconds: a lease has to outlive an election.
func (s *leases) minTTL() int64 {
	return int64((s.config.Election*3/2 + time.Second - 1) / time.Second)
}

func (s *leases) LeaseGrant(ctx context.Context, r *etcdserverpb.LeaseGrantRequest) (*etcdserverpb.LeaseGrantResponse, error) {
	if err := s.isUser(ctx); err != nil {
		return nil, err
	}
	chosen := r.ID != 0
	r.TTL = max(r.TTL, s.minTTL())
	for {
		if !chosen {
			r.ID = policy.Of(ctx).NewLease()
		}
		done, err := s.do(ctx, &etcdserverpb.InternalRaftRequest{LeaseGrant: r})
		if !chosen && errors.Is(err, rpctypes.ErrGRPCLeaseExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		resp := done.(*etcdserverpb.LeaseGrantResponse)
		resp.Header = s.Header(resp.Header.Revision)
		return resp, nil
	}
}

func (s *leases) LeaseRevoke(ctx context.Context, r *etcdserverpb.LeaseRevokeRequest) (*etcdserverpb.LeaseRevokeResponse, error) {
	if err := s.isUser(ctx); err != nil {
		return nil, err
	}
	done, err := s.do(ctx, &etcdserverpb.InternalRaftRequest{LeaseRevoke: r})
	if err != nil {
		return nil, err
	}
	resp := done.(*etcdserverpb.LeaseRevokeResponse)
	resp.Header = s.Header(resp.Header.Revision)
	return resp, nil
}

// LeaseKeepAlive answers one request after another. A lease that is gone has 0 s left.
func (s *leases) LeaseKeepAlive(stream etcdserverpb.Lease_LeaseKeepAliveServer) error {
	ended := make(chan error, 1)
	go func() { ended <- s.keepAlive(stream) }()
	select {
	case err := <-ended:
		return err
	case <-stream.Context().Done():
		return context.Cause(stream.Context())
	case <-s.Done():
		return rpctypes.ErrGRPCStopped
	}
}

func (s *leases) LeaseTimeToLive(ctx context.Context, r *etcdserverpb.LeaseTimeToLiveRequest) (*etcdserverpb.LeaseTimeToLiveResponse, error) {
	if err := s.isUser(ctx); err != nil {
		return nil, err
	}
	resp, err := s.TimeToLive(ctx, r.ID, r.Keys)
	if errors.Is(err, rpctypes.ErrGRPCLeaseNotFound) {
		return &etcdserverpb.LeaseTimeToLiveResponse{Header: s.Header(s.View().Rev), ID: r.ID, TTL: -1}, nil
	}
	if err != nil {
		return nil, err
	}
	return resp, s.mayReadAll(ctx, resp.Keys)
}

func (s *leases) LeaseLeases(ctx context.Context, _ *etcdserverpb.LeaseLeasesRequest) (*etcdserverpb.LeaseLeasesResponse, error) {
	if err := s.isUser(ctx); err != nil {
		return nil, err
	}
	resp := &etcdserverpb.LeaseLeasesResponse{Header: s.Header(s.View().Rev)}
	for _, lease := range s.Leases().All() {
		if err := s.maySeeLease(ctx, lease.ID); err != nil {
			return nil, err
		}
		resp.Leases = append(resp.Leases, &etcdserverpb.LeaseStatus{ID: lease.ID})
	}
	return resp, nil
}
