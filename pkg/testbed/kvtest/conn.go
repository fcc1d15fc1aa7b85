package kvtest

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/base/tasks"
)

// A Conn is one client of a store, with its faults.
type Conn struct {
	Client *clientv3.Client

	store *Store
	name  string
	// The store's lock guards the rest.
	isCut, isFrozen bool
	delay           time.Duration
	traffic         Traffic
}

// Traffic is what a client has exchanged with the store.
type Traffic struct {
	Requests   int // with those on the streams of watches, and without keepalives
	KeepAlives int
	Events     int // that its watches have received
	// The sizes of the messages are only added up with Store.CountsBytes.
	Sent, Received int
}

// Dial returns a client whose requests pass some interceptors, the outermost first. The caller has to Close it.
func (s *Store) Dial(name string, interceptors ...grpc.UnaryClientInterceptor) *Conn {
	c := &Conn{store: s, name: name}
	respond := func(ctx context.Context, method string, request, reply any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
		return transport{c}.Invoke(ctx, method, request, reply)
	}
	open := func(ctx context.Context, _ *grpc.StreamDesc, _ *grpc.ClientConn, method string, _ grpc.Streamer, _ ...grpc.CallOption) (grpc.ClientStream, error) {
		return transport{c}.NewStream(ctx, nil, method)
	}
	refuse := func(context.Context, string) (net.Conn, error) { return nil, errors.ErrUnsupported }
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"127.0.0.1:0"}, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(interceptors...), grpc.WithChainUnaryInterceptor(respond),
		grpc.WithChainStreamInterceptor(open), grpc.WithContextDialer(refuse),
	}})
	if err != nil {
		panic(err) // the configuration is constant
	}
	client.Lease = keeper{client.Lease, c}
	c.Client = client
	return c
}

// Client returns one that has only keys and leases, and need not be closed.
func (s *Store) Client() *clientv3.Client {
	client := clientv3.NewCtxClient(context.Background())
	c := &Conn{Client: client, store: s}
	client.KV = clientv3.NewKVFromKVClient(pb.NewKVClient(transport{c}), client)
	client.Lease = keeper{clientv3.NewLeaseFromLeaseClient(pb.NewLeaseClient(transport{c}), client, 0), c}
	return client
}

// Close ends the client's requests, watches and keepalives. It leaves no goroutine behind, and revokes no lease.
func (c *Conn) Close() { _ = c.Client.Close() } // it reports its own cancellation

// Cut makes the client's requests and keepalives block until Heal, or until their contexts end.
// Its watches break; a client that is also frozen does not notice that.
func (c *Conn) Cut() {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	c.isCut = true
	for _, st := range c.store.streams {
		if st.conn == c {
			st.end(status.Error(codes.Unavailable, "the connection is cut"))
		}
	}
}

// Delay makes each later request, except for keepalives, take a time to reach the store.
// Once sent, it arrives even if its caller has given up, or the client is cut or closed.
func (c *Conn) Delay(d time.Duration) {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	c.delay = d
}

// Freeze holds back all that the client's watches would receive, until Heal.
func (c *Conn) Freeze() {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	c.isFrozen = true
}

// Heal ends Cut, Delay and Freeze. Delayed requests that are under way keep their times.
func (c *Conn) Heal() {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	c.isCut, c.isFrozen, c.delay = false, false, 0
	c.store.wake()
	for _, st := range c.store.streams {
		if st.conn == c {
			tasks.Wake(st.ready)
		}
	}
}

// Traffic returns the sums since Dial.
func (c *Conn) Traffic() Traffic {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	return c.traffic
}

func (c *Conn) count(sum *int, message any) {
	if c.store.CountsBytes {
		*sum += proto.Size(message.(proto.Message))
	}
}

// receive waits for a channel, for as long as the request and the client last.
func receive[T any](ctx context.Context, c *Conn, from <-chan T) (value T, err error) {
	select {
	case value = <-from:
	case <-ctx.Done():
	case <-c.Client.Ctx().Done():
	}
	return value, c.ended(ctx)
}

func (c *Conn) ended(ctx context.Context) error {
	if c.Client.Ctx().Err() != nil {
		return status.Error(codes.Canceled, "grpc: the client connection is closing")
	}
	return status.FromContextError(ctx.Err()).Err()
}

// pause is receive for a caller that holds the store's lock.
func pause[T any](ctx context.Context, c *Conn, until <-chan T) error {
	c.store.mu.Unlock()
	defer c.store.mu.Lock()
	_, err := receive(ctx, c, until)
	return err
}

// await returns once the store can respond. The caller holds its lock.
func (c *Conn) await(ctx context.Context, needsQuorum bool) error {
	s, err := c.store, c.ended(ctx)
	for ; err == nil; err = pause(ctx, c, s.repaired) {
		switch {
		case s.Down:
			return ErrDown
		case c.isCut:
		case s.noQuorum && requiresLeader(ctx):
			return rpctypes.ErrGRPCNoLeader
		case !s.noQuorum || !needsQuorum:
			return nil
		}
	}
	return err
}

func requiresLeader(ctx context.Context) bool {
	sent, _ := metadata.FromOutgoingContext(ctx)
	return slices.Contains(sent.Get(rpctypes.MetadataRequireLeaderKey), rpctypes.MetadataHasLeader)
}

// A transport takes the place of gRPC's.
type transport struct{ *Conn }

func (c transport) Invoke(ctx context.Context, _ string, request, reply any, _ ...grpc.CallOption) error {
	s := c.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := c.await(ctx, needsQuorum(request)); err != nil {
		return err
	}
	c.traffic.Requests++
	c.count(&c.traffic.Sent, request)
	respond := c.respond
	if c.delay > 0 {
		respond = func(request, reply any) error { return c.respondLate(ctx, request, reply) }
	}
	if err := respond(request, reply); err != nil {
		return err
	}
	c.count(&c.traffic.Received, reply)
	return nil
}

func (c *Conn) respondLate(ctx context.Context, request, reply any) error {
	s, done := c.store, make(chan struct{})
	late := reply.(proto.Message).ProtoReflect().New().Interface()
	failure := rpctypes.ErrGRPCTimeout
	time.AfterFunc(c.delay, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		defer close(done)
		if !s.noQuorum || !needsQuorum(request) {
			failure = c.respond(request, late)
		}
	})
	if err := pause(ctx, c, done); err != nil {
		return err
	}
	if err := c.await(ctx, false); err != nil { // the response has the same way to go
		return err
	}
	proto.Merge(reply.(proto.Message), late)
	return failure
}

func needsQuorum(request any) bool {
	isStrict := func(op *pb.RequestOp) bool { return !op.GetRequestRange().GetSerializable() }
	switch r := request.(type) {
	case *pb.RangeRequest:
		return !r.Serializable
	case *pb.TxnRequest:
		return slices.ContainsFunc(r.Success, isStrict) || slices.ContainsFunc(r.Failure, isStrict)
	case *pb.MemberListRequest:
		return r.Linearizable
	}
	return true
}

// respond fills the reply to a request. gRPC gives them no more precise types.
func (c *Conn) respond(request, reply any) error {
	s := c.store
	switch r := request.(type) {
	case *pb.TxnRequest:
		return c.transact(r, reply)
	case *pb.RangeRequest:
		return c.transact(&pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: r}}}}, reply)
	case *pb.PutRequest:
		return c.transact(&pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: r}}}}, reply)
	case *pb.DeleteRangeRequest:
		return c.transact(&pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}}}, reply)
	case *pb.LeaseGrantRequest:
		*reply.(*pb.LeaseGrantResponse) = pb.LeaseGrantResponse{Header: s.header(), ID: int64(s.grant(r.TTL)), TTL: r.TTL}
	case *pb.LeaseRevokeRequest:
		if s.leases[clientv3.LeaseID(r.ID)] == nil {
			return rpctypes.ErrGRPCLeaseNotFound
		}
		s.revoke(c.name, clientv3.LeaseID(r.ID))
		*reply.(*pb.LeaseRevokeResponse) = pb.LeaseRevokeResponse{Header: s.header()}
	case *pb.MemberListRequest:
		*reply.(*pb.MemberListResponse) = pb.MemberListResponse{Header: s.header(), Members: s.members}
	default:
		return status.Errorf(codes.Unimplemented, "kvtest does not have %T", request)
	}
	return nil
}

func (c *Conn) transact(request *pb.TxnRequest, reply any) error {
	all, err := c.store.txn(c.name, request)
	if err != nil {
		return err
	}
	switch r := reply.(type) {
	case *pb.TxnResponse:
		r.Header, r.Succeeded, r.Responses = all.Header, all.Succeeded, all.Responses
	case *pb.RangeResponse:
		read := all.Responses[0].GetResponseRange()
		r.Header, r.Kvs, r.More, r.Count = all.Header, read.Kvs, read.More, read.Count
	case *pb.PutResponse:
		r.Header, r.PrevKv = all.Header, all.Responses[0].GetResponsePut().PrevKv
	case *pb.DeleteRangeResponse:
		deletion := all.Responses[0].GetResponseDeleteRange()
		r.Header, r.Deleted, r.PrevKvs = all.Header, deletion.Deleted, deletion.PrevKvs
	}
	return nil
}
