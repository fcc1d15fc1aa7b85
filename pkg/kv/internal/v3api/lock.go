package v3api

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/lockpb"
)

type locks struct {
	queue
	lockpb.UnsafeLockServer
}

var errSessionExpired = errors.New("mutex: session is expired")

func (s *locks) Lock(ctx context.Context, r *lockpb.LockRequest) (*lockpb.LockResponse, error) {
	p, err := s.join(ctx, r.Name, r.Lease, nil)
	if err != nil {
		return nil, err
	}
	if err := s.wait(ctx, p); err != nil {
		return nil, err
	}
	// The lease may have ended while others had the lock.
	mine, err := s.kv.Range(ctx, &etcdserverpb.RangeRequest{Key: p.key})
	if err != nil {
		return nil, err
	}
	if len(mine.Kvs) == 0 || mine.Kvs[0].CreateRevision != p.rev {
		return nil, errSessionExpired
	}
	return &lockpb.LockResponse{Header: mine.Header, Key: p.key}, nil
}

func (s *locks) Unlock(ctx context.Context, r *lockpb.UnlockRequest) (*lockpb.UnlockResponse, error) {
	resp, err := s.kv.DeleteRange(ctx, &etcdserverpb.DeleteRangeRequest{Key: r.Key})
	if err != nil {
		return nil, err
	}
	return &lockpb.UnlockResponse{Header: resp.Header}, nil
}
