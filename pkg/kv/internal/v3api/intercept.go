package v3api

import (
	"context"
	"sync"
	"time"
	"unicode/utf8"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// chain puts the checks of this package inside other interceptors, which may be nil.
func (a *api) chain(unary grpc.UnaryServerInterceptor, stream grpc.StreamServerInterceptor) (grpc.UnaryServerInterceptor, grpc.StreamServerInterceptor) {
	if unary == nil || stream == nil {
		return a.unary, a.stream
	}
	return func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			return unary(ctx, request, info, func(ctx context.Context, request any) (any, error) { return a.unary(ctx, request, info, handle) })
		}, func(service any, s grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			return stream(service, s, info, func(service any, s grpc.ServerStream) error { return a.stream(service, s, info, handle) })
		}
}

// unary checks what does not depend on the request's content, before every call.
func (a *api) unary(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (_ any, err error) {
	defer mvcc.Catch(func(cause error) { err = unreadable(cause) })
	if a.learns() && !learnerServes(request) {
		return nil, rpctypes.ErrGRPCNotSupportedForLearner
	}
	if _, err := a.wantsLeader(ctx, "unary"); err != nil {
		return nil, err
	}
	return handle(ctx, request)
}

// learns says whether this member only learns, and has to say so.
func (a *api) learns() bool {
	return !a.config.Replicas && a.Cluster().Member(a.ID()).GetIsLearner()
}

func learnerServes(request any) bool {
	switch r := request.(type) {
	case *etcdserverpb.StatusRequest:
		return true
	case *etcdserverpb.RangeRequest:
		return r.Serializable
	}
	return false
}

// wantsLeader says whether a client wants an error rather than to wait for a leader. It
// returns that error when there is none.
func (a *api) wantsLeader(ctx context.Context, kind string) (bool, error) {
	version := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey)
	if len(version) > 0 && !utf8.ValidString(version[0]) {
		return false, rpctypes.ErrGRPCInvalidClientAPIVersion
	}
	a.Measures().CountClient(kind, version)
	wants := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)
	if len(wants) == 0 || wants[0] != rpctypes.MetadataHasLeader {
		return false, nil
	}
	if a.Leader() == 0 {
		return true, rpctypes.ErrGRPCNoLeader
	}
	return true, nil
}

func (a *api) stream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) (err error) {
	defer mvcc.Catch(func(cause error) { err = unreadable(cause) })
	if a.learns() && info.FullMethod != etcdserverpb.Maintenance_Snapshot_FullMethodName {
		return rpctypes.ErrGRPCNotSupportedForLearner
	}
	wants, err := a.wantsLeader(stream.Context(), "stream")
	if err != nil {
		return err
	}
	if !wants {
		return handle(service, stream)
	}
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	defer a.leaders.forget(a.leaders.add(cancel))
	return handle(service, withContext{stream, ctx})
}

type withContext struct {
	grpc.ServerStream
	ctx context.Context
}

func (s withContext) Context() context.Context { return s.ctx }

// leaders knows the streams that end when there is no leader.
type leaders struct {
	mu      sync.Mutex
	next    int
	streams map[int]context.CancelCauseFunc
}

func (l *leaders) add(cancel context.CancelCauseFunc) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.streams == nil {
		l.streams = map[int]context.CancelCauseFunc{}
	}
	l.next++
	l.streams[l.next] = cancel
	return l.next
}

func (l *leaders) forget(id int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.streams, id)
}

func (l *leaders) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, cancel := range l.streams {
		cancel(rpctypes.ErrGRPCNoLeader)
	}
}

// watchLeader ends the streams that want a leader when there has been none for three
// elections: to connect again costs a client more than to wait for a while.
func (a *api) watchLeader() {
	tick := time.NewTicker(a.config.Election)
	defer tick.Stop()
	for without := 0; ; {
		select {
		case <-tick.C:
		case <-a.Done():
			return
		}
		if without++; a.Leader() != 0 {
			without = 0
		}
		if without >= 3 {
			a.leaders.end()
		}
	}
}
