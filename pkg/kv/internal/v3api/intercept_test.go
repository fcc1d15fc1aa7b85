package v3api

import (
	"context"
	"errors"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

type fakeStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s fakeStream) Context() context.Context { return s.ctx }

// TestLostLeader ends streams when there is no leader, of those clients that asked for it.
func TestLostLeader(t *testing.T) {
	s, _ := start(t, Config{})
	a := &api{Server: s}
	serve := func(md ...string) error {
		ctx, cancel := context.WithCancel(metadata.NewIncomingContext(t.Context(), metadata.Pairs(md...)))
		return a.stream(nil, fakeStream{ctx: ctx}, &grpc.StreamServerInfo{}, func(_ any, stream grpc.ServerStream) error {
			a.leaders.end()
			cancel()
			<-stream.Context().Done()
			return context.Cause(stream.Context())
		})
	}
	if err := serve("hasleader", "true"); !errors.Is(err, rpctypes.ErrGRPCNoLeader) {
		t.Error(err)
	}
	if err := serve(); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if err := serve("client-api-version", "\xff"); !errors.Is(err, rpctypes.ErrGRPCInvalidClientAPIVersion) {
		t.Error(err)
	}
	if n := len(a.leaders.streams); n != 0 {
		t.Errorf("%d streams are still known", n)
	}
}
