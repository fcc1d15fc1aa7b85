package v3api

import (
	"context"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// members is the Cluster service. Its headers have no revision.
type members struct {
	*api
	etcdserverpb.UnsafeClusterServer
}

func (s *members) MemberAdd(ctx context.Context, r *etcdserverpb.MemberAddRequest) (*etcdserverpb.MemberAddResponse, error) {
	if err := s.isAdmin(ctx); err != nil {
		return nil, err
	}
	added, err := s.AddMember(ctx, r)
	if err != nil {
		return nil, err
	}
	return &etcdserverpb.MemberAddResponse{Header: s.Header(0), Member: added, Members: s.Members()}, nil
}

func (s *members) MemberRemove(ctx context.Context, r *etcdserverpb.MemberRemoveRequest) (*etcdserverpb.MemberRemoveResponse, error) {
	if err := s.isAdmin(ctx); err != nil {
		return nil, err
	}
	if err := s.RemoveMember(ctx, r.ID); err != nil {
		return nil, err
	}
	return &etcdserverpb.MemberRemoveResponse{Header: s.Header(0), Members: s.Members()}, nil
}

func (s *members) MemberUpdate(ctx context.Context, r *etcdserverpb.MemberUpdateRequest) (*etcdserverpb.MemberUpdateResponse, error) {
	if err := s.isAdmin(ctx); err != nil {
		return nil, err
	}
	if err := s.UpdateMember(ctx, r.ID, r.PeerURLs); err != nil {
		return nil, err
	}
	return &etcdserverpb.MemberUpdateResponse{Header: s.Header(0), Members: s.Members()}, nil
}

func (s *members) MemberPromote(ctx context.Context, r *etcdserverpb.MemberPromoteRequest) (*etcdserverpb.MemberPromoteResponse, error) {
	if err := s.isAdmin(ctx); err != nil {
		return nil, err
	}
	if err := s.PromoteMember(ctx, r.ID); err != nil {
		return nil, err
	}
	return &etcdserverpb.MemberPromoteResponse{Header: s.Header(0), Members: s.Members()}, nil
}

func (s *members) MemberList(ctx context.Context, r *etcdserverpb.MemberListRequest) (*etcdserverpb.MemberListResponse, error) {
	if _, err := s.read(ctx, !r.Linearizable); err != nil {
		return nil, err
	}
	if err := s.isUser(ctx); err != nil {
		return nil, err
	}
	return &etcdserverpb.MemberListResponse{Header: s.Header(0), Members: s.Members()}, nil
}
