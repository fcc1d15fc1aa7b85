package v3api

import (
	"bytes"
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/lockpb"
)

type elections struct {
	queue
	lockpb.UnsafeElectionServer
}

var (
	errNoLeaderKey = errors.New(`"leader" field must be provided`)
	errNotLeader   = errors.New("election: not leader")
	errNobodyLeads = errors.New("election: no leader")
)

func (s *elections) Campaign(ctx context.Context, r *lockpb.CampaignRequest) (*lockpb.CampaignResponse, error) {
	p, err := s.join(ctx, r.Name, r.Lease, r.Value)
	if err != nil {
		return nil, err
	}
	leader := &lockpb.LeaderKey{Name: r.Name, Key: p.key, Rev: p.rev, Lease: p.lease}
	if p.value != nil && !bytes.Equal(p.value, r.Value) {
		if _, err := s.Proclaim(ctx, &lockpb.ProclaimRequest{Leader: leader, Value: r.Value}); err != nil {
			return nil, err
		}
	}
	if err := s.wait(ctx, p); err != nil {
		return nil, err
	}
	return &lockpb.CampaignResponse{Header: p.header, Leader: leader}, nil
}

func (s *elections) Proclaim(ctx context.Context, r *lockpb.ProclaimRequest) (*lockpb.ProclaimResponse, error) {
	if r.Leader == nil {
		return nil, errNoLeaderKey
	}
	resp, err := s.kv.Txn(ctx, &etcdserverpb.TxnRequest{
		Compare: []*etcdserverpb.Compare{madeAt(r.Leader.Key, r.Leader.Rev)},
		Success: []*etcdserverpb.RequestOp{putRequest(&etcdserverpb.PutRequest{Key: r.Leader.Key, Value: r.Value, Lease: r.Leader.Lease})},
	})
	if err != nil {
		return nil, err
	}
	if !resp.Succeeded {
		return nil, errNotLeader
	}
	return &lockpb.ProclaimResponse{Header: resp.Header}, nil
}

func (s *elections) Leader(ctx context.Context, r *lockpb.LeaderRequest) (*lockpb.LeaderResponse, error) {
	leader, header, err := s.first(ctx, r.Name)
	if err != nil {
		return nil, err
	}
	if leader == nil {
		return nil, errNobodyLeads
	}
	return &lockpb.LeaderResponse{Header: header, Kv: leader}, nil
}

func (s *elections) Observe(r *lockpb.LeaderRequest, stream grpc.ServerStreamingServer[lockpb.LeaderResponse]) error {
	ctx := stream.Context()
	for {
		leader, header, err := s.first(ctx, r.Name)
		if err != nil {
			return err
		}
		if leader == nil {
			from, to := under(r.Name)
			_, err = s.kv.Watches().Wait(ctx, from, to, header.Revision+1)
		} else if err = stream.Send(&lockpb.LeaderResponse{Header: header, Kv: leader}); err == nil {
			err = s.follow(leader.Key, header.Revision+1, stream)
		}
		if err != nil {
			return apply.Status(err)
		}
	}
}

// follow sends what a leader proclaims, from revision rev on, until it leads no more.
func (s *elections) follow(key []byte, rev int64, stream grpc.ServerStreamingServer[lockpb.LeaderResponse]) error {
	from, to := apply.Bounds(key, nil)
	for {
		changes, err := s.kv.Watches().Wait(stream.Context(), from, to, rev)
		if err != nil {
			return err
		}
		for _, v := range changes.Versions {
			if v.Deleted() {
				return nil
			}
			if err := stream.Send(&lockpb.LeaderResponse{Header: s.kv.Header(v.Mod), Kv: apply.KeyValue(v)}); err != nil {
				return err
			}
		}
		rev = changes.Rev + 1
	}
}

func (s *elections) Resign(ctx context.Context, r *lockpb.ResignRequest) (*lockpb.ResignResponse, error) {
	if r.Leader == nil {
		return nil, errNoLeaderKey
	}
	resp, err := s.kv.Txn(ctx, &etcdserverpb.TxnRequest{
		Compare: []*etcdserverpb.Compare{madeAt(r.Leader.Key, r.Leader.Rev)},
		Success: []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestDeleteRange{
			RequestDeleteRange: &etcdserverpb.DeleteRangeRequest{Key: r.Leader.Key},
		}}},
	})
	if err != nil {
		return nil, err
	}
	return &lockpb.ResignResponse{Header: resp.Header}, nil
}
