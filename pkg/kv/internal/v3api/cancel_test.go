package v3api

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/rpc"
	"github.com/corebox-os/corebox/pkg/kv/policy"
)

type watchClient struct {
	t      *testing.T
	stream etcdserverpb.Watch_WatchClient
}

func openWatch(t *testing.T, client *clientv3.Client) watchClient {
	stream, err := etcdserverpb.NewWatchClient(client.ActiveConnection()).Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return watchClient{t, stream}
}

func (w watchClient) next() *etcdserverpb.WatchResponse {
	w.t.Helper()
	response, err := w.stream.Recv()
	if err != nil {
		w.t.Fatal(err)
	}
	return response
}

func (w watchClient) create(r *etcdserverpb.WatchCreateRequest) {
	if err := w.stream.Send(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: r}}); err != nil {
		w.t.Fatal(err)
	}
}

func TestNothingIsSentForACompactedWatch(t *testing.T) {
	_, client := start(t, Config{ProgressNotify: 5 * time.Millisecond})
	put(t, client, "a", "1")
	if _, err := client.Compact(t.Context(), put(t, client, "a", "2").Header.Revision); err != nil {
		t.Fatal(err)
	}
	w := openWatch(t, client)
	w.create(&etcdserverpb.WatchCreateRequest{Key: []byte("a"), WatchId: 1, StartRevision: 2, ProgressNotify: true})
	if created, cancelled := w.next(), w.next(); !created.Created || cancelled.CompactRevision != 3 {
		t.Fatalf("got %v and %v", created, cancelled)
	}
	w.create(&etcdserverpb.WatchCreateRequest{Key: []byte("a"), WatchId: 2, ProgressNotify: true})
	for range 6 {
		if response := w.next(); response.WatchId != 2 {
			t.Fatalf("after its cancellation: %v", response)
		}
	}
}

func TestWatchesFollowThePolicy(t *testing.T) {
	var current atomic.Pointer[policy.Policy]
	set := func(rules string) {
		p, err := policy.Parse([]byte(`{"format":1,"admin":"admin","anonymous":"guest","rules":[{"prefix":"","read":["guest"]}` + rules + `]}`))
		if err != nil {
			t.Fatal(err)
		}
		current.Store(p)
	}
	set("")
	follow := func(service any, s grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		rights := func() (*policy.Rights, error) { return current.Load().Rights(nil) }
		return handle(service, withContext{s, policy.Following(s.Context(), rights)})
	}
	pass := func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		return handle(ctx, request)
	}
	_, client := start(t, Config{RPC: rpc.Config{Unary: pass, Stream: follow}})
	w := openWatch(t, client)
	w.create(&etcdserverpb.WatchCreateRequest{Key: []byte("pay/1"), WatchId: 1})
	w.create(&etcdserverpb.WatchCreateRequest{Key: []byte("a"), RangeEnd: []byte("z"), WatchId: 2})
	if first, second := w.next(), w.next(); first.Canceled || second.Canceled {
		t.Fatalf("got %v and %v", first, second)
	}
	set(`,{"prefix":"pay/"}`)
	w.create(&etcdserverpb.WatchCreateRequest{Key: []byte("pay/2"), WatchId: 3})
	if response := w.next(); !strings.Contains(response.CancelReason, "permission denied") {
		t.Errorf("a new watch on the old stream: %v", response)
	}
	put(t, client, "pay/1", "amount")
	put(t, client, "news", "public")
	for range 2 {
		response := w.next()
		ended := response.WatchId == 1 && response.Canceled
		filtered := response.WatchId == 2 && len(response.Events) == 1 && string(response.Events[0].Kv.Key) == "news"
		if !ended && !filtered {
			t.Errorf("an older watch: %v", response)
		}
	}
}

func TestDowngradeIsRefused(t *testing.T) {
	member, client := start(t, Config{})
	for changed := member.Changed(); member.Cluster().Version == ""; changed = member.Changed() {
		<-changed
	}
	for _, action := range []clientv3.DowngradeAction{clientv3.DowngradeValidate, clientv3.DowngradeEnable} {
		if _, err := client.Downgrade(t.Context(), action, "3.6"); status.Code(err) != codes.Unimplemented {
			t.Errorf("action %d: %v", action, err)
		}
	}
}

func TestRenewalsOfAStreamKeepTheirOrder(t *testing.T) {
	_, client := start(t, Config{})
	leases := etcdserverpb.NewLeaseClient(client.ActiveConnection())
	if _, err := leases.LeaseGrant(t.Context(), &etcdserverpb.LeaseGrantRequest{ID: 1500, TTL: 600}); err != nil {
		t.Fatal(err)
	}
	stream, err := leases.LeaseKeepAlive(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const count = 3000
	go func() {
		for id := range int64(count) {
			_ = stream.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: id}) // Recv reports a failure
		}
	}()
	for id := range int64(count) {
		response, err := stream.Recv()
		if err != nil || response.ID != id || (response.TTL == 600) != (id == 1500) {
			t.Fatalf("renewal %d: %v, %v", id, response, err)
		}
	}
}
