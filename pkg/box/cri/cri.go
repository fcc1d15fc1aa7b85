// Package cri serves Kubernetes' Container Runtime Interface, runtime.v1, on package engine:
// what a kubelet and crictl ask of a node. The applet boxd starts it.
//
// A pod is a container of the engine that only holds namespaces; the others of the pod join
// them. Each keeps the request that made it, so nothing else has to be remembered here.
package cri

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/containerd/errdefs"
	"github.com/sirupsen/logrus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/box/cri/stream"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
)

// A Server answers both services.
type Server struct {
	runtime.UnimplementedRuntimeServiceServer
	runtime.UnimplementedImageServiceServer

	Engine   *engine.Engine
	Registry *registry.Client
	Network  *CNI // nil for the engine's own
	Log      *logrus.Entry

	streams *stream.Server
	disk    disk
	cores   cores
}

// maxRequest is how many bytes a request may have; kubelets allow answers of the same size.
const maxRequest = 16 << 20

// Serve answers until the context ends, and then closes the listener.
func (s *Server) Serve(ctx context.Context, l net.Listener) (err error) {
	if s.streams, err = stream.New(ctx); err != nil {
		return fmt.Errorf("cannot listen for streaming requests: %w", err)
	}
	server := grpc.NewServer(grpc.UnaryInterceptor(s.around), grpc.StreamInterceptor(s.aroundStream), grpc.MaxRecvMsgSize(maxRequest))
	runtime.RegisterRuntimeServiceServer(server, s)
	runtime.RegisterImageServiceServer(server, s)
	s.registerCAdvisor(server)
	stop := context.AfterFunc(ctx, server.Stop)
	defer stop()
	if err := server.Serve(l); !errors.Is(err, grpc.ErrServerStopped) { // ctx may have ended before
		return err
	}
	return nil
}

func (s *Server) around(ctx context.Context, ask any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	answer, err := handle(ctx, ask)
	return answer, s.coded(err, info.FullMethod)
}

func (s *Server) aroundStream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	return s.coded(handle(service, stream), info.FullMethod)
}

// coded gives an error the code that clients look at.
func (s *Server) coded(err error, method string) error {
	if err == nil {
		return nil
	}
	code := codes.Unknown
	if own, ok := status.FromError(err); ok {
		code = own.Code()
	}
	for _, kind := range []struct {
		is   bool
		code codes.Code
	}{
		{errdefs.IsNotFound(err) || errors.Is(err, image.ErrNotFound), codes.NotFound},
		{errdefs.IsInvalidArgument(err), codes.InvalidArgument},
		{errdefs.IsAlreadyExists(err) || errdefs.IsConflict(err), codes.AlreadyExists},
		{errdefs.IsFailedPrecondition(err), codes.FailedPrecondition},
		{errdefs.IsNotImplemented(err), codes.Unimplemented},
		{errdefs.IsPermissionDenied(err), codes.PermissionDenied},
		{errdefs.IsUnavailable(err), codes.Unavailable},
		{errors.Is(err, context.DeadlineExceeded), codes.DeadlineExceeded},
		{errors.Is(err, context.Canceled), codes.Canceled},
	} {
		if kind.is {
			code = kind.code
			break
		}
	}
	log := s.Log.WithError(err).WithField("method", method)
	if code == codes.Unknown {
		log.Error("request failed")
	} else {
		log.Debug("request refused")
	}
	return status.Error(code, status.Convert(err).Message())
}

func invalid(text string) error { return errdefs.ErrInvalidArgument.WithMessage(text) }
