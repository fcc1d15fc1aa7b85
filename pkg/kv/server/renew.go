package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/lease"
)

// MaxRenewals is how many leases RenewAll takes at a time.
const MaxRenewals = 1000

// RenewAll is Renew for many leases, with the round trips of one. It returns their times to
// live in the same order, 0 for a lease that is gone.
func (s *Server) RenewAll(ctx context.Context, ids []int64) (ttls []int64, err error) {
	if len(ids) > MaxRenewals {
		return nil, status.Errorf(codes.InvalidArgument, "cannot renew more than %d leases at a time", MaxRenewals)
	}
	err = s.onLeader(ctx, "/lease/renew-all", ids, &ttls, func() error {
		ttls, err = s.renewHere(ctx, ids)
		return err
	})
	if err == nil && len(ttls) != len(ids) {
		return nil, fmt.Errorf("the leader renewed %d of %d leases", len(ttls), len(ids))
	}
	return ttls, err
}

func (s *Server) renewHere(ctx context.Context, ids []int64) ([]int64, error) {
	ttls := make([]int64, len(ids))
	var noted []lease.Lease
	for i, id := range ids {
		ttl, err := s.Leases().Renew(id, time.Now())
		if errors.Is(err, lease.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		ttls[i] = ttl
		if s.Leases().Noted(id) {
			noted = append(noted, lease.Lease{ID: id})
		}
	}
	return ttls, s.note(ctx, noted...)
}
