package v3api

import (
	"context"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/membershippb"
)

// cancelDowngrade removes the note that an earlier release made when it accepted a downgrade.
func (s *maintenance) cancelDowngrade(ctx context.Context) error {
	_, err := s.do(ctx, &etcdserverpb.InternalRaftRequest{DowngradeInfoSet: &membershippb.DowngradeInfoSetRequest{}})
	return err
}
