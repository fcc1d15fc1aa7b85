package records

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Snapshot reads the state of all groups and nodes in ONE request and, with specs, what operators have asked for. The result
// responds to reads of those keys from memory, so Load, List and their like take it for the store. It refuses all else.
// Like the store, it lacks the keys that the caller's role may not read.
func Snapshot(ctx context.Context, store clientv3.KV, specs bool, options ...clientv3.OpOption) (clientv3.KV, error) {
	if specs {
		return SnapshotWith(ctx, store, nil, options...)
	}
	return takeSnapshot(ctx, store, nil, options)
}

// SnapshotWith is Snapshot with specs, and with the keys below some more prefixes.
func SnapshotWith(ctx context.Context, store clientv3.KV, more []string, options ...clientv3.OpOption) (clientv3.KV, error) {
	return takeSnapshot(ctx, store, append([]string{layout.Specs, layout.Backups, layout.SecretIndex}, more...), options)
}

func takeSnapshot(ctx context.Context, store clientv3.KV, more []string, options []clientv3.OpOption) (clientv3.KV, error) {
	s := snapshot{prefixes: append([]string{layout.Rollouts, layout.Nodes, layout.Live, layout.Locks, layout.Recovery}, more...)}
	var reads []clientv3.Op
	for _, prefix := range s.prefixes {
		reads = append(reads, clientv3.OpGet(prefix, append([]clientv3.OpOption{clientv3.WithPrefix()}, options...)...))
	}
	reply, err := keyspace.Request(ctx, store, nil, reads...)
	if err != nil {
		return nil, fmt.Errorf("cannot read the groups: %w", err)
	}
	s.reply = reply
	return clientv3.NewKVFromKVClient(s, nil), nil
}

type snapshot struct {
	pb.KVClient // nil; a snapshot has only Range and Txn
	prefixes    []string
	reply       *clientv3.TxnResponse // has a response for each prefix
}

// Range reads a key, a prefix, or the key of a prefix that was written last.
func (s snapshot) Range(_ context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
	key, isPrefix := string(r.GetKey()), len(r.GetRangeEnd()) > 0
	at := slices.IndexFunc(s.prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	wantsLast := r.GetLimit() == 1 && r.GetSortTarget() == pb.RangeRequest_MOD && r.GetSortOrder() == pb.RangeRequest_DESCEND
	wantsAll := r.GetLimit() == 0 && r.GetSortOrder() == pb.RangeRequest_NONE
	isOtherRange := isPrefix && string(r.GetRangeEnd()) != clientv3.GetPrefixRangeEnd(key)
	if at < 0 || isOtherRange || r.GetRevision() != 0 || !wantsAll && !wantsLast {
		return nil, fmt.Errorf("a snapshot of the store cannot respond to this request for %q", key)
	}
	found := lists.Filter(s.reply.Responses[at].GetResponseRange().Kvs, func(kv *mvccpb.KeyValue) bool {
		return string(kv.Key) == key || isPrefix && strings.HasPrefix(string(kv.Key), key)
	})
	response := &pb.RangeResponse{Header: s.reply.Header, Kvs: found, Count: int64(len(found))}
	if wantsLast && len(found) > 0 {
		last := slices.MaxFunc(found, func(a, b *mvccpb.KeyValue) int { return cmp.Compare(a.ModRevision, b.ModRevision) })
		response.Kvs = []*mvccpb.KeyValue{last}
	}
	return response, nil
}

// Txn takes reads without a condition.
func (s snapshot) Txn(ctx context.Context, r *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	if len(r.Compare) > 0 {
		return nil, fmt.Errorf("a snapshot of the store cannot test the key %q", r.Compare[0].Key)
	}
	reply := &pb.TxnResponse{Header: s.reply.Header, Succeeded: true}
	for _, op := range r.Success {
		response, err := s.Range(ctx, op.GetRequestRange())
		if err != nil {
			return nil, err
		}
		reply.Responses = append(reply.Responses, &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: response}})
	}
	return reply, nil
}
