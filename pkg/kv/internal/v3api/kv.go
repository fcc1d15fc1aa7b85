package v3api

import (
	"cmp"
	"context"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/policy"
)

type kv struct {
	*api
	etcdserverpb.UnsafeKVServer
}

func (s *kv) Range(ctx context.Context, r *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	found, err := s.find(ctx, r, 0) // for locks and elections, which want one key and whose calls last
	if err != nil {
		return nil, err
	}
	resp := found.Response(r.KeysOnly)
	resp.Header = s.Header(found.Rev)
	return resp, nil
}

// find reads a range. Each key costs so many bytes until the call ends.
func (s *kv) find(ctx context.Context, r *etcdserverpb.RangeRequest, keyCost int64) (apply.Found, error) {
	if err := checkRange(r); err != nil {
		return apply.Found{}, err
	}
	view, err := s.read(ctx, r.Serializable)
	if err != nil {
		return apply.Found{}, err
	}
	if err := s.mayRead(ctx, r.Key, r.RangeEnd); err != nil {
		return apply.Found{}, err
	}
	view = policy.Of(ctx).View(view, r.Key, r.RangeEnd)
	if err := s.reserveRange(ctx, view, r, keyCost); err != nil {
		return apply.Found{}, err
	}
	// Only a gRPC response is encoded piece by piece.
	if keyCost == messageCost || r.SortTarget == etcdserverpb.RangeRequest_VALUE {
		if err := s.admitCopies(ctx, view, r); err != nil {
			return apply.Found{}, err
		}
	}
	s.Measures().Ranges.Add(1)
	return apply.Find(view, r)
}

func (s *kv) Put(ctx context.Context, r *etcdserverpb.PutRequest) (*etcdserverpb.PutResponse, error) {
	if err := checkPut(r); err != nil {
		return nil, err
	}
	done, err := s.do(ctx, &etcdserverpb.InternalRaftRequest{Put: r})
	if err != nil {
		return nil, err
	}
	resp := done.(*etcdserverpb.PutResponse)
	resp.Header = s.Header(resp.Header.Revision)
	return resp, nil
}

func (s *kv) DeleteRange(ctx context.Context, r *etcdserverpb.DeleteRangeRequest) (*etcdserverpb.DeleteRangeResponse, error) {
	if err := checkDelete(r); err != nil {
		return nil, err
	}
	request := &etcdserverpb.InternalRaftRequest{DeleteRange: r}
	if err := s.copies(s.View()).delete(r); err != nil {
		return nil, cmp.Or(s.permit(ctx, request), err)
	}
	done, err := s.do(ctx, request)
	if err != nil {
		return nil, err
	}
	resp := done.(*etcdserverpb.DeleteRangeResponse)
	resp.Header = s.Header(resp.Header.Revision)
	return resp, nil
}

func (s *kv) Txn(ctx context.Context, r *etcdserverpb.TxnRequest) (*etcdserverpb.TxnResponse, error) {
	if err := checkTxn(r, s.config.MaxTxnOps); err != nil {
		return nil, err
	}
	if apply.ReadOnly(r) {
		return s.readTxn(ctx, r)
	}
	if err := s.admitTxn(ctx, s.View(), r); err != nil {
		return nil, err
	}
	done, err := s.do(ctx, &etcdserverpb.InternalRaftRequest{Txn: r})
	if err != nil {
		return nil, err
	}
	resp := done.(*etcdserverpb.TxnResponse)
	if apply.Dropped(resp) {
		return nil, apply.ErrResponseDropped
	}
	resp.Header = s.Header(resp.Header.Revision)
	return resp, nil
}

// readTxn answers a transaction that changes nothing, without the log.
func (s *kv) readTxn(ctx context.Context, r *etcdserverpb.TxnRequest) (*etcdserverpb.TxnResponse, error) {
	view, err := s.read(ctx, apply.Serializable(r))
	if err != nil {
		return nil, err
	}
	if err := s.mayReadTxn(ctx, r); err != nil {
		return nil, err
	}
	view = policy.Of(ctx).TxnView(view, r)
	if err := s.admitTxn(ctx, view, r); err != nil {
		return nil, err
	}
	resp, err := apply.ReadTxn(view, r)
	if err != nil {
		return nil, err
	}
	s.Measures().CountTxn(r, resp)
	resp.Header = s.Header(resp.Header.Revision)
	return resp, nil
}

func (s *kv) Compact(ctx context.Context, r *etcdserverpb.CompactionRequest) (*etcdserverpb.CompactionResponse, error) {
	if err := s.isRoot(ctx); err != nil {
		return nil, err
	}
	done, err := s.do(ctx, &etcdserverpb.InternalRaftRequest{Compaction: r})
	if err != nil {
		return nil, err
	}
	if r.Physical {
		if err := s.Sync(ctx); err != nil {
			return nil, err
		}
	}
	resp := done.(*etcdserverpb.CompactionResponse)
	resp.Header = s.Header(resp.Header.Revision)
	return resp, nil
}
