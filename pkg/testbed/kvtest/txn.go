package kvtest

import (
	"bytes"
	"cmp"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// The default limits of kvd for one request.
const (
	maxOps   = 128
	maxBytes = 3 << 19
)

// A branch is the operations that the conditions of a transaction have chosen.
type branch struct {
	succeeded bool
	ops       []*pb.RequestOp
	nested    []branch // for the transactions among ops, in their order
}

func (s *Store) txn(client string, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	if isTooLong(r, maxOps) {
		return nil, rpctypes.ErrGRPCTooManyOps
	}
	chosen := s.choose(r)
	if err := s.check(chosen.flat()); err != nil {
		return nil, err
	}
	response := s.apply(chosen)
	s.commit(client)
	response.Header = s.header()
	return response, nil
}

func isTooLong(r *pb.TxnRequest, limit int) bool {
	left := limit - max(len(r.Compare), len(r.Success), len(r.Failure))
	nestsTooMany := func(op *pb.RequestOp) bool { return op.GetRequestTxn() != nil && isTooLong(op.GetRequestTxn(), left) }
	return left < 0 || slices.ContainsFunc(r.Success, nestsTooMany) || slices.ContainsFunc(r.Failure, nestsTooMany)
}

// choose evaluates all conditions, also the nested ones, BEFORE the first write.
func (s *Store) choose(r *pb.TxnRequest) branch {
	b := branch{succeeded: true, ops: r.Success}
	if slices.ContainsFunc(r.Compare, s.fails) {
		b = branch{ops: r.Failure}
	}
	for _, op := range b.ops {
		if nested := op.GetRequestTxn(); nested != nil {
			b.nested = append(b.nested, s.choose(nested))
		}
	}
	return b
}

func (b branch) flat() []*pb.RequestOp {
	return slices.Concat(b.ops, lists.FlatMap(b.nested, branch.flat))
}

func (s *Store) fails(c *pb.Compare) bool {
	found := s.find(spanOf(c.Key, c.RangeEnd))
	if len(found) == 0 {
		return c.Target == pb.Compare_VALUE || !holds(c, nil)
	}
	return slices.ContainsFunc(found, func(kv *mvccpb.KeyValue) bool { return !holds(c, kv) })
}

func holds(c *pb.Compare, kv *mvccpb.KeyValue) bool {
	var sign int
	switch c.Target {
	case pb.Compare_VERSION:
		sign = cmp.Compare(kv.GetVersion(), c.GetVersion())
	case pb.Compare_CREATE:
		sign = cmp.Compare(kv.GetCreateRevision(), c.GetCreateRevision())
	case pb.Compare_MOD:
		sign = cmp.Compare(kv.GetModRevision(), c.GetModRevision())
	case pb.Compare_VALUE:
		sign = bytes.Compare(kv.GetValue(), c.GetValue())
	case pb.Compare_LEASE:
		sign = cmp.Compare(kv.GetLease(), c.GetLease())
	}
	switch c.Result {
	case pb.Compare_EQUAL:
		return sign == 0
	case pb.Compare_GREATER:
		return sign > 0
	case pb.Compare_LESS:
		return sign < 0
	}
	return sign != 0
}

// check finds each error before the first write. Unlike kvd, it only looks at the operations that are to run.
func (s *Store) check(ops []*pb.RequestOp) error {
	size := 0
	for _, op := range ops {
		read, put := op.GetRequestRange(), op.GetRequestPut()
		size += len(put.GetKey()) + len(put.GetValue())
		switch {
		case size > maxBytes:
			return rpctypes.ErrGRPCRequestTooLarge
		case read.GetRevision() > s.Revision:
			return rpctypes.ErrGRPCFutureRev
		case read.GetRevision() > 0 && read.Revision < s.compacted():
			return rpctypes.ErrGRPCCompacted
		case put == nil:
		case slices.ContainsFunc(ops, func(other *pb.RequestOp) bool { return other != op && writes(other, put.Key) }):
			return rpctypes.ErrGRPCDuplicateKey
		case put.Lease != 0 && s.leases[clientv3.LeaseID(put.Lease)] == nil:
			return rpctypes.ErrGRPCLeaseNotFound
		case (put.IgnoreValue || put.IgnoreLease) && s.Keys[string(put.Key)] == nil:
			return rpctypes.ErrGRPCKeyNotFound
		}
	}
	return nil
}

func writes(op *pb.RequestOp, key []byte) bool {
	if deletion := op.GetRequestDeleteRange(); deletion != nil {
		return spanOf(deletion.Key, deletion.RangeEnd).has(key)
	}
	return bytes.Equal(op.GetRequestPut().GetKey(), key)
}

func (s *Store) apply(b branch) *pb.TxnResponse {
	response := &pb.TxnResponse{Succeeded: b.succeeded}
	for _, op := range b.ops {
		result := &pb.ResponseOp{}
		switch op := op.Request.(type) {
		case *pb.RequestOp_RequestRange:
			result.Response = &pb.ResponseOp_ResponseRange{ResponseRange: s.read(op.RequestRange)}
		case *pb.RequestOp_RequestPut:
			result.Response = &pb.ResponseOp_ResponsePut{ResponsePut: s.put(op.RequestPut)}
		case *pb.RequestOp_RequestDeleteRange:
			result.Response = &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: s.deleteRange(op.RequestDeleteRange)}
		case *pb.RequestOp_RequestTxn:
			result.Response = &pb.ResponseOp_ResponseTxn{ResponseTxn: s.apply(b.nested[0])}
			b.nested = b.nested[1:]
		}
		response.Responses = append(response.Responses, result)
	}
	return response
}
