package v3api

import (
	"context"
	"errors"
	"io"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/server"
)

// keepAlive renews all leases whose requests came while it renewed the ones before. With one
// round trip to the leader for each, a client with many leases would lose them.
func (s *leases) keepAlive(stream etcdserverpb.Lease_LeaseKeepAliveServer) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	ids, ended := make(chan int64, server.MaxRenewals-1), make(chan error, 1)
	go func() {
		ended <- receiveRenewals(ctx, stream, ids)
		close(ids)
	}()
	for first := range ids {
		batch := []int64{first}
		for range len(ids) {
			batch = append(batch, <-ids)
		}
		if err := s.renew(ctx, stream, batch); err != nil {
			return err
		}
	}
	return <-ended
}

func receiveRenewals(ctx context.Context, stream etcdserverpb.Lease_LeaseKeepAliveServer, ids chan<- int64) error {
	for {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case ids <- r.ID:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// renew responds in order, up to the first lease that the client may not renew.
func (s *leases) renew(ctx context.Context, stream etcdserverpb.Lease_LeaseKeepAliveServer, ids []int64) error {
	var refusal error
	for i, id := range ids {
		refusal = s.mayRenew(ctx, id)
		if refusal != nil {
			ids = ids[:i]
			break
		}
	}
	if len(ids) == 0 {
		return refusal
	}
	// The header comes first: its revision must not be newer than the leases.
	header := s.Header(s.Revision())
	ttls, err := s.renewLeases(ctx, ids)
	if err != nil {
		return err
	}
	for i, id := range ids {
		if err := stream.Send(&etcdserverpb.LeaseKeepAliveResponse{Header: header, ID: id, TTL: ttls[i]}); err != nil {
			return err
		}
	}
	return refusal
}
