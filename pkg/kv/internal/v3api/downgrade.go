package v3api

import (
	"context"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// errNoDowngrade refuses what etcd would accept: kvd's releases are not etcd's.
var errNoDowngrade = status.Error(codes.Unimplemented,
	"kvd cannot be downgraded to a version of etcd; its own previous release needs no preparation: restart the members with it one at a time")

// refuseDowngrade says why there will be no downgrade, in etcd's words if etcd refuses it too.
func (s *maintenance) refuseDowngrade(ctx context.Context, wanted string) error {
	target, err := semver.NewVersion(wanted)
	if err != nil {
		target, err = semver.NewVersion(wanted + ".0")
	}
	if err != nil {
		return rpctypes.ErrGRPCWrongDowngradeVersionFormat
	}
	if _, err := s.read(ctx, false); err != nil {
		return err
	}
	cluster := s.Cluster()
	now, err := semver.NewVersion(cluster.Version)
	switch {
	case err != nil:
		return rpctypes.ErrGRPCClusterVersionUnavailable
	case target.Major != now.Major || target.Minor != now.Minor-1:
		return rpctypes.ErrGRPCInvalidDowngradeTargetVersion
	}
	return errNoDowngrade
}
