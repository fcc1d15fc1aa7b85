package load

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// kv takes writes and refuses every tenth.
type kv struct {
	pb.KVClient
	writes atomic.Int64
}

func (s *kv) Put(_ context.Context, r *pb.PutRequest, _ ...grpc.CallOption) (*pb.PutResponse, error) {
	if len(r.Key) != len("/p/")+5 || !strings.HasPrefix(string(r.Key), "/p/") {
		return nil, errors.New("a wrong key")
	}
	if s.writes.Add(1)%10 == 0 {
		return nil, errors.New("busy")
	}
	return &pb.PutResponse{}, nil
}

func TestRun(t *testing.T) {
	store := &kv{}
	clients := make([]*clientv3.Client, 4)
	for i := range clients {
		clients[i] = clientv3.NewCtxClient(t.Context())
		clients[i].KV = clientv3.NewKVFromKVClient(store, clients[i])
	}
	plan := Plan{Stores: clients, Prefix: "/p/", KeySize: 5, Value: "x", Writes: 100}
	if r := plan.Run(t.Context()); r.Writes != 90 || r.Errors["busy"] != 10 || len(r.Errors) != 1 || r.Slowest == 0 || r.PerSec == 0 {
		t.Errorf("%+v", r)
	}
	plan.Writes, plan.Rate = 20, 1000
	start := time.Now()
	plan.Run(t.Context())
	if took := time.Since(start); took < 19*time.Millisecond {
		t.Errorf("20 writes at 1000 a second took %v", took)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	plan.Writes = 0
	if r := plan.Run(ctx); r.Writes == 0 {
		t.Errorf("until the context ended: %+v", r)
	}
}

func TestSummarize(t *testing.T) {
	r := summarize([]time.Duration{time.Second, 3 * time.Second}, 4*time.Second, nil)
	if r.PerSec != 0.5 || r.Slowest != 3*time.Second || r.StdDev != time.Second {
		t.Errorf("%+v", r)
	}
	if r := summarize(nil, time.Second, nil); r.Writes != 0 || r.PerSec != 0 {
		t.Errorf("nothing written: %+v", r)
	}
}
