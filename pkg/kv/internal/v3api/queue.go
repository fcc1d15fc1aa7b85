package v3api

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// Locks and elections are the same: everybody puts a key of his own under a common name, and
// the one whose key was made first has the lock, or leads. Clients of etcd do it by
// themselves with the same keys, so both kinds can wait for each other.

// queueTTL is what somebody who brings no lease gets, in seconds.
const queueTTL = 60

// A place is somebody's key in the queue.
type place struct {
	name, key []byte
	rev       int64 // that made the key
	lease     int64
	value     []byte // when the key was there before, else nil
	header    *etcdserverpb.ResponseHeader
}

// queue is for whoever asks in ctx: it is bound to what he may do.
type queue struct {
	kv     *kv
	leases *leases
}

// join makes a place, or finds the one that the lease has already.
func (q queue) join(ctx context.Context, name []byte, lease int64, value []byte) (*place, error) {
	if lease == 0 {
		granted, err := q.leases.LeaseGrant(ctx, &etcdserverpb.LeaseGrantRequest{TTL: queueTTL})
		if err != nil {
			return nil, err
		}
		lease = granted.ID
	}
	p := &place{name: name, key: fmt.Appendf(nil, "%s/%x", name, lease), lease: lease}
	resp, err := q.kv.Txn(ctx, &etcdserverpb.TxnRequest{
		Compare: []*etcdserverpb.Compare{madeAt(p.key, 0)},
		Success: []*etcdserverpb.RequestOp{putRequest(&etcdserverpb.PutRequest{Key: p.key, Value: value, Lease: lease})},
		Failure: []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestRange{RequestRange: &etcdserverpb.RangeRequest{Key: p.key}}}},
	})
	if err != nil {
		return nil, err
	}
	p.header, p.rev = resp.Header, resp.Header.Revision
	if !resp.Succeeded {
		old := resp.Responses[0].GetResponseRange().Kvs[0]
		p.rev, p.value = old.CreateRevision, append([]byte{}, old.Value...)
	}
	return p, nil
}

// madeAt compares with the revision that made a key, 0 for a key that is not there.
func madeAt(key []byte, rev int64) *etcdserverpb.Compare {
	return &etcdserverpb.Compare{
		Key: key, Target: etcdserverpb.Compare_CREATE, Result: etcdserverpb.Compare_EQUAL,
		TargetUnion: &etcdserverpb.Compare_CreateRevision{CreateRevision: rev},
	}
}

func putRequest(r *etcdserverpb.PutRequest) *etcdserverpb.RequestOp {
	return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: r}}
}

// under returns the range of the keys in the queue for name.
func under(name []byte) (from, to []byte) {
	return append(bytes.Clone(name), '/'), append(bytes.Clone(name), '/'+1)
}

// first returns the key that was made first, or nil.
func (q queue) first(ctx context.Context, name []byte) (*mvccpb.KeyValue, *etcdserverpb.ResponseHeader, error) {
	return q.one(ctx, name, &etcdserverpb.RangeRequest{SortOrder: etcdserverpb.RangeRequest_ASCEND})
}

// one returns the key in the queue that comes first in the order of when they were made.
func (q queue) one(ctx context.Context, name []byte, r *etcdserverpb.RangeRequest) (*mvccpb.KeyValue, *etcdserverpb.ResponseHeader, error) {
	r.Key, r.RangeEnd = under(name)
	r.SortTarget, r.Limit = etcdserverpb.RangeRequest_CREATE, 1
	resp, err := q.kv.Range(ctx, r)
	if err != nil || len(resp.Kvs) == 0 {
		return nil, resp.GetHeader(), err
	}
	return resp.Kvs[0], resp.Header, nil
}

// wait returns when nobody is before p any more. When ctx ends first, it gives the place up.
func (q queue) wait(ctx context.Context, p *place) error {
	for {
		before, header, err := q.one(ctx, p.name, &etcdserverpb.RangeRequest{
			MaxCreateRevision: p.rev - 1, SortOrder: etcdserverpb.RangeRequest_DESCEND,
		})
		if err == nil && before == nil {
			return nil
		}
		if err == nil {
			from, to := apply.Bounds(before.Key, nil)
			_, err = q.kv.Watches().Wait(ctx, from, to, header.Revision+1)
		}
		if err != nil && !errors.Is(err, mvcc.ErrCompacted) {
			if ctx.Err() != nil {
				q.kv.DeleteRange(context.WithoutCancel(ctx), &etcdserverpb.DeleteRangeRequest{Key: p.key})
			}
			return err
		}
	}
}
