package kvctl

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// hint says what a person can do about an error, or nothing.
func hint(err error) string {
	for _, known := range []struct {
		err  error
		next string
	}{
		{context.DeadlineExceeded, "no member responded in time: is kvd running? Check --endpoints and --command-timeout; 'endpoint status' works without a quorum, and --debug shows TLS errors"},
		{rpctypes.ErrNoLeader, "the cluster has no quorum; 'endpoint status --cluster' shows which members are down"},
		{rpctypes.ErrNoSpace, "a disk is full, or the store exceeds its quota of disk space or memory (kvd's log says which): free disk space, or delete keys and compact the history ('compaction REVISION'; 'endpoint status -w fields' shows it); the alarm then ends by itself"},
		{rpctypes.ErrCorrupt, "'alarm list' names the member; see its log for the repair"},
		{rpctypes.ErrCompacted, "that revision was compacted: omit --rev or use a newer revision"},
		{rpctypes.ErrUserEmpty, "authentication is enabled: pass --user NAME"},
		{rpctypes.ErrPermissionDenied, "'user get' and 'role get' show a user's permissions; root can change them"},
		{rpctypes.ErrUnhealthy, "'endpoint health --cluster' shows which member is unhealthy; one that has just started counts only after a few seconds"},
	} {
		if errors.Is(err, known.err) {
			return known.next
		}
	}
	for _, detail := range status.Convert(err).Details() {
		if _, isQuota := detail.(*errdetails.QuotaFailure); isQuota {
			return "delete keys or raise the quota: see 'quota list' and 'quota set'"
		}
	}
	if status.Code(err) == codes.Unavailable {
		return "no member is reachable: is kvd running? Check --endpoints"
	}
	return ""
}
