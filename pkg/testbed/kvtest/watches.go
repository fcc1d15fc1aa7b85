package kvtest

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/base/tasks"
)

// A stream carries some watches. The store's lock guards it.
type stream struct {
	conn    *Conn
	ctx     context.Context
	watches []watch
	nextID  int64
	queue   []*pb.WatchResponse
	err     error         // for the client, after the queue
	ready   chan struct{} // has a value if the client should look again
}

type watch struct {
	*pb.WatchCreateRequest
	id   int64
	keys span
}

func (c transport) NewStream(ctx context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	if method != "/etcdserverpb.Watch/Watch" {
		return nil, status.Errorf(codes.Unimplemented, "kvtest does not have %s", method)
	}
	s := c.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := c.await(ctx, false); err != nil {
		return nil, err
	}
	st := &stream{conn: c.Conn, ctx: ctx, ready: make(chan struct{}, 1)}
	s.streams = append(s.streams, st)
	context.AfterFunc(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.streams = slices.DeleteFunc(s.streams, func(other *stream) bool { return other == st })
	})
	return st, nil
}

func (s *Store) endStreamsThatRequireLeader() {
	for _, st := range s.streams {
		if requiresLeader(st.ctx) {
			st.end(rpctypes.ErrGRPCNoLeader)
		}
	}
}

func (st *stream) end(err error) {
	st.watches, st.err = nil, err
	tasks.Wake(st.ready)
}

func (st *stream) send(response *pb.WatchResponse) {
	response.Header = st.conn.store.header()
	st.queue = append(st.queue, response)
	tasks.Wake(st.ready)
}

// notify sends those of some events that a watch asks for.
func (st *stream) notify(w watch, events []*mvccpb.Event) {
	var wanted []*mvccpb.Event
	for _, e := range events {
		if !w.keys.has(e.Kv.Key) || e.Kv.ModRevision < w.StartRevision || w.filters(e) {
			continue
		}
		if !w.PrevKv {
			e = &mvccpb.Event{Type: e.Type, Kv: e.Kv}
		}
		wanted = append(wanted, e)
	}
	if len(wanted) > 0 {
		st.send(&pb.WatchResponse{WatchId: w.id, Events: wanted})
	}
}

func (w watch) filters(e *mvccpb.Event) bool {
	if e.Type == mvccpb.DELETE {
		return slices.Contains(w.Filters, pb.WatchCreateRequest_NODELETE)
	}
	return slices.Contains(w.Filters, pb.WatchCreateRequest_NOPUT)
}

func (st *stream) create(r *pb.WatchCreateRequest) {
	s, w := st.conn.store, watch{r, st.nextID, spanOf(r.Key, r.RangeEnd)}
	st.nextID++
	st.send(&pb.WatchResponse{WatchId: w.id, Created: true})
	if r.StartRevision > 0 && r.StartRevision < s.compacted() {
		st.send(&pb.WatchResponse{WatchId: w.id, Canceled: true, CompactRevision: s.compacted()})
		return
	}
	st.watches = append(st.watches, w)
	if r.StartRevision > 0 {
		st.notify(w, s.logFrom(r.StartRevision))
	}
}

func (st *stream) SendMsg(message any) error {
	c := st.conn
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	if st.err != nil {
		return st.err
	}
	c.traffic.Requests++
	c.count(&c.traffic.Sent, message)
	switch r := message.(*pb.WatchRequest).RequestUnion.(type) {
	case *pb.WatchRequest_CreateRequest:
		st.create(r.CreateRequest)
	case *pb.WatchRequest_CancelRequest:
		st.watches = slices.DeleteFunc(st.watches, func(w watch) bool { return w.id == r.CancelRequest.WatchId })
		st.send(&pb.WatchResponse{WatchId: r.CancelRequest.WatchId, Canceled: true})
	case *pb.WatchRequest_ProgressRequest:
		st.send(&pb.WatchResponse{WatchId: -1})
	}
	return nil
}

func (st *stream) RecvMsg(message any) error {
	c := st.conn
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	err := c.ended(st.ctx)
	for err == nil && (c.isFrozen || len(st.queue) == 0 && st.err == nil) {
		err = pause(st.ctx, c, st.ready)
	}
	if err != nil {
		return err
	}
	if len(st.queue) == 0 {
		return st.err
	}
	next := st.queue[0]
	st.queue[0] = nil
	st.queue = st.queue[1:]
	c.traffic.Events += len(next.Events)
	c.count(&c.traffic.Received, next)
	*message.(*pb.WatchResponse) = pb.WatchResponse{
		Header: next.Header, WatchId: next.WatchId, Events: next.Events,
		Created: next.Created, Canceled: next.Canceled, CompactRevision: next.CompactRevision,
	}
	return nil
}

func (st *stream) Context() context.Context     { return st.ctx }
func (st *stream) Header() (metadata.MD, error) { return nil, nil }
func (st *stream) Trailer() metadata.MD         { return nil }
func (st *stream) CloseSend() error             { return nil }
