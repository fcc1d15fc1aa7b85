package server

import (
	"context"
	"math"
	"unicode/utf8"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// submit proposes a request that is within the limits. Every API's writes pass through here.
func (s *Server) submit(ctx context.Context, r *etcdserverpb.InternalRaftRequest) (proto.Message, error) {
	if r.AuthRoleGrantPermission != nil || r.AuthUserGrantRole != nil {
		// Each grant rewrites a whole record, so it is checked against the result of the one
		// before, even if that one's client has left. Proposals time out by themselves.
		s.granting.Lock()
		defer s.granting.Unlock()
		if ctx.Err() != nil {
			return nil, ctxError(ctx)
		}
		ctx = context.WithoutCancel(ctx)
	}
	if err := s.checkReserve(ctx, r); err != nil {
		return nil, err
	}
	if err := s.machine().Check(r); err != nil {
		return nil, err
	}
	if err := s.machine().CheckCounts(r, s.countLimit()); err != nil {
		return nil, err
	}
	if s.liftsFence(r.Alarm) {
		return nil, errStillClaimed
	}
	if err := s.checkDisk(r); err != nil {
		return nil, err
	}
	s.measures.Pending.Add(1)
	response, err := s.do(ctx, r)
	s.measures.proposed(err)
	return response, err
}

// countLimit lets one delete take about half the memory quota, at some 500 bytes a key.
func (s *Server) countLimit() int {
	if s.config.MemoryQuota < 0 {
		return math.MaxInt
	}
	return int(max(s.config.MemoryQuota>>10, 100_000))
}

// Memory returns the bytes that keys and history take, and their quota, which is negative if off.
func (s *Server) Memory() (used, quota int64) { return s.footprint.Load(), s.config.MemoryQuota }

const (
	maxPeerURLs = 32
	maxURLBytes = 2048
	maxMembers  = 1024
)

var errTooManyMembers = status.Errorf(codes.FailedPrecondition, "etcdserver: a cluster has at most %d members", maxMembers)

// checkURLSizes bounds a member's peer URLs, which it sends in the headers of every peer request.
func checkURLSizes(urls []string) error {
	if len(urls) > maxPeerURLs {
		return status.Errorf(codes.InvalidArgument, "etcdserver: the number of peer URLs is %d, the limit is %d", len(urls), maxPeerURLs)
	}
	for _, u := range urls {
		if len(u) > maxURLBytes || !utf8.ValidString(u) {
			return status.Errorf(codes.InvalidArgument, "etcdserver: a peer URL must be UTF-8 within the limit of %d bytes", maxURLBytes)
		}
	}
	return nil
}
