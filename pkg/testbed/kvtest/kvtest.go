// Package kvtest is a store in memory, for tests of decisions that have to be quick and deterministic.
// It has keys, leases that never expire, and transactions that compare revisions.
// Tests of anything else start a real kvd.
package kvtest

import (
	"context"
	"errors"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// ErrDown is the response to every request while a store is down.
var ErrDown = errors.New("the store is down")

// A Store is for one goroutine.
type Store struct {
	Down bool
	Term uint64 // in the responses to reads
	Keys map[string]*mvccpb.KeyValue
	TTLs map[clientv3.LeaseID]int64 // of the leases, in seconds

	revision  int64
	lastLease clientv3.LeaseID
}

// New returns an empty store.
func New() *Store {
	return &Store{Keys: map[string]*mvccpb.KeyValue{}, TTLs: map[clientv3.LeaseID]int64{}}
}

// Client returns one that panics at a request which the store does not have.
func (s *Store) Client() *clientv3.Client {
	return &clientv3.Client{KV: clientv3.NewKVFromKVClient(keys{s: s}, nil), Lease: leases{s: s}}
}

// Put writes a key. The lease may be 0.
func (s *Store) Put(key, value string, lease int64) {
	s.revision++
	kv := &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value), Lease: lease, CreateRevision: s.revision, ModRevision: s.revision}
	if old := s.Keys[key]; old != nil {
		kv.CreateRevision = old.CreateRevision
	}
	s.Keys[key] = kv
}

// Expire ends a lease, and deletes its keys.
func (s *Store) Expire(lease clientv3.LeaseID) {
	delete(s.TTLs, lease)
	maps.DeleteFunc(s.Keys, func(_ string, kv *mvccpb.KeyValue) bool { return kv.Lease == int64(lease) })
}

func (s *Store) find(start, end []byte) (found []*mvccpb.KeyValue) {
	for _, key := range slices.Sorted(maps.Keys(s.Keys)) {
		inRange := key > string(start) && key < string(end)
		if inRange || key == string(start) {
			found = append(found, s.Keys[key])
		}
	}
	return found
}

func (s *Store) compare(c *pb.Compare) (holds, supported bool) {
	switch {
	case c.Target == pb.Compare_MOD && c.Result == pb.Compare_EQUAL:
		return s.Keys[string(c.Key)].GetModRevision() == c.GetModRevision(), true
	case c.Target == pb.Compare_CREATE && c.Result == pb.Compare_LESS:
		isLater := func(kv *mvccpb.KeyValue) bool { return kv.CreateRevision >= c.GetCreateRevision() }
		return !slices.ContainsFunc(s.find(c.Key, c.RangeEnd), isLater), true
	}
	return false, false
}

func (s *Store) deleteRange(r *pb.DeleteRangeRequest) *pb.DeleteRangeResponse {
	found := s.find(r.Key, r.RangeEnd)
	for _, kv := range found {
		delete(s.Keys, string(kv.Key))
	}
	return &pb.DeleteRangeResponse{Deleted: int64(len(found))}
}

type keys struct {
	pb.KVClient
	s *Store
}

func (k keys) Range(_ context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
	if k.s.Down {
		return nil, ErrDown
	}
	return &pb.RangeResponse{Header: &pb.ResponseHeader{RaftTerm: k.s.Term}, Kvs: k.s.find(r.Key, r.RangeEnd)}, nil
}

func (k keys) DeleteRange(_ context.Context, r *pb.DeleteRangeRequest, _ ...grpc.CallOption) (*pb.DeleteRangeResponse, error) {
	if k.s.Down {
		return nil, ErrDown
	}
	return k.s.deleteRange(r), nil
}

func (k keys) Txn(_ context.Context, r *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	if k.s.Down {
		return nil, ErrDown
	}
	response := &pb.TxnResponse{Header: &pb.ResponseHeader{Revision: k.s.revision}}
	for _, c := range r.Compare {
		holds, supported := k.s.compare(c)
		if !supported || len(r.Failure) > 0 {
			return nil, errors.ErrUnsupported
		}
		if !holds {
			return response, nil
		}
	}
	response.Succeeded = true
	for _, op := range r.Success {
		result := &pb.ResponseOp{}
		switch op := op.Request.(type) {
		case *pb.RequestOp_RequestPut:
			k.s.Put(string(op.RequestPut.Key), string(op.RequestPut.Value), op.RequestPut.Lease)
		case *pb.RequestOp_RequestDeleteRange:
			result.Response = &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: k.s.deleteRange(op.RequestDeleteRange)}
		case *pb.RequestOp_RequestRange:
			result.Response = &pb.ResponseOp_ResponseRange{ResponseRange: &pb.RangeResponse{Kvs: k.s.find(op.RequestRange.Key, op.RequestRange.RangeEnd)}}
		default:
			return nil, errors.ErrUnsupported
		}
		response.Responses = append(response.Responses, result)
	}
	return response, nil
}

type leases struct {
	clientv3.Lease
	s *Store
}

func (l leases) Grant(_ context.Context, ttl int64) (*clientv3.LeaseGrantResponse, error) {
	if l.s.Down {
		return nil, ErrDown
	}
	l.s.lastLease++
	l.s.TTLs[l.s.lastLease] = ttl
	return &clientv3.LeaseGrantResponse{ID: l.s.lastLease, TTL: ttl}, nil
}

func (l leases) KeepAliveOnce(_ context.Context, id clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error) {
	switch {
	case l.s.Down:
		return nil, ErrDown
	case l.s.TTLs[id] == 0:
		return nil, rpctypes.ErrLeaseNotFound
	}
	return &clientv3.LeaseKeepAliveResponse{ID: id, TTL: l.s.TTLs[id]}, nil
}
