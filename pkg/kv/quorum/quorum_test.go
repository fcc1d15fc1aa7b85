package quorum

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// A member serves reads. Without a quorum it makes linearizable ones wait, as kvd and etcd do.
type member struct {
	pb.UnimplementedKVServer
	url                  string
	hasQuorum, hasLeader atomic.Bool
}

func (m *member) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	needsLeader := len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)) > 0
	if needsLeader && !m.hasLeader.Load() {
		return nil, rpctypes.ErrGRPCNoLeader
	}
	if !r.Serializable && !m.hasQuorum.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &pb.RangeResponse{}, nil
}

func (m *member) set(hasQuorum, hasLeader bool) {
	m.hasQuorum.Store(hasQuorum)
	m.hasLeader.Store(hasLeader)
}

// start returns three members without a quorum or a leader, and a client of them all.
func start(t *testing.T) (members [3]*member, client *clientv3.Client) {
	var urls []string
	for i := range members {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		members[i] = &member{url: "http://" + listener.Addr().String()}
		urls = append(urls, members[i].url)
		server := grpc.NewServer()
		pb.RegisterKVServer(server, members[i])
		go func() { _ = server.Serve(listener) }() // it ends with Stop
		t.Cleanup(server.Stop)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: urls, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() }) // it only reads
	return members, client
}

// awaitUse waits until the client has exactly these endpoints.
func awaitUse(t *testing.T, client *clientv3.Client, members ...*member) {
	t.Helper()
	var want []string
	for _, m := range members {
		want = append(want, m.url)
	}
	poll, deadline := time.Tick(20*time.Millisecond), time.After(time.Minute)
	for !slices.Equal(client.Endpoints(), want) {
		select {
		case <-poll:
		case <-deadline:
			t.Fatalf("the client uses %v, want %v", client.Endpoints(), want)
		}
	}
}

func TestFollow(t *testing.T) {
	members, client := start(t)
	members[0].set(false, true) // it has yet to notice that it is cut off
	members[2].set(true, true)
	defer Follow(t.Context(), client, "key")()
	awaitUse(t, client, members[2])
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 2 * len(members) {
		if _, err := client.Get(ctx, "key"); err != nil {
			t.Fatal(err)
		}
	}

	members[0].set(true, true)
	members[2].set(false, false)
	awaitUse(t, client, members[0])
	members[0].set(false, false)
	awaitUse(t, client, members[:]...)
}
