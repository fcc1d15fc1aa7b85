// Package backuppb is the one gRPC call that kvd has beyond etcd's: a backup on demand. Package
// v3api serves it, and kvctl calls it. Its request is empty, and its response is the revision.
package backuppb

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const (
	service = "corebox.kv.Backup"
	method  = "Take"
	path    = "/" + service + "/" + method
)

// A Server takes a backup, and returns its revision.
type Server interface {
	TakeBackup(context.Context) (int64, error)
}

// Register adds the service to a gRPC server.
func Register(g grpc.ServiceRegistrar, s Server) {
	take := func(ctx context.Context, _ any) (any, error) {
		revision, err := s.TakeBackup(ctx)
		return wrapperspb.Int64(revision), err
	}
	handle := func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		request := &emptypb.Empty{}
		if err := decode(request); err != nil {
			return nil, err
		}
		if intercept == nil {
			return take(ctx, request)
		}
		return intercept(ctx, request, &grpc.UnaryServerInfo{Server: s, FullMethod: path}, take)
	}
	g.RegisterService(&grpc.ServiceDesc{
		ServiceName: service, HandlerType: (*Server)(nil), Methods: []grpc.MethodDesc{{MethodName: method, Handler: handle}},
	}, s)
}

// Take asks a member for a backup, and returns its revision when it is stored.
func Take(ctx context.Context, conn grpc.ClientConnInterface) (int64, error) {
	revision := &wrapperspb.Int64Value{}
	err := conn.Invoke(ctx, path, &emptypb.Empty{}, revision)
	return revision.GetValue(), err
}
