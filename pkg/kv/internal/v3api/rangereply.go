package v3api

import (
	"context"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/rpc"
)

// kvService is the KV service as etcd describes it, but that the answer to a Range goes
// from the store to the network without a message for each key in between.
func kvService() *grpc.ServiceDesc {
	desc := etcdserverpb.KV_ServiceDesc
	desc.Methods = slices.Clone(desc.Methods)
	for i, method := range desc.Methods {
		if method.MethodName == "Range" {
			desc.Methods[i].Handler = serveRange
		}
	}
	return &desc
}

func serveRange(service any, ctx context.Context, decode func(any) error, around grpc.UnaryServerInterceptor) (any, error) {
	s, r := service.(*kv), &etcdserverpb.RangeRequest{}
	if err := decode(r); err != nil {
		return nil, err
	}
	if len(r.RangeEnd) > 0 || !r.Serializable && !s.Alone() {
		rpc.Detach(ctx) // it may take a while
	}
	handle := func(ctx context.Context, _ any) (any, error) {
		keyCost := int64(pointerCost)
		if grpc.ServerTransportStreamFromContext(ctx) == nil {
			keyCost = messageCost // the JSON gateway
		}
		found, err := s.find(ctx, r, keyCost)
		if err != nil {
			return nil, err
		}
		size := 64
		for _, v := range found.Versions {
			if size += 64 + v.Size(); size > rpc.MaxBuffered {
				return &rangeResponse{s.Header(found.Rev), found, r.KeysOnly}, nil
			}
		}
		return encodeRange(s.Header(found.Rev), found, r.KeysOnly, size), nil
	}
	if around == nil {
		return handle(ctx, r)
	}
	return around(ctx, r, &grpc.UnaryServerInfo{Server: service, FullMethod: etcdserverpb.KV_Range_FullMethodName}, handle)
}

func encodeRange(header *etcdserverpb.ResponseHeader, found apply.Found, keysOnly bool, size int) mem.BufferSlice {
	pool := mem.DefaultBufferPool()
	data := pool.Get(size)
	b := appendHeader((*data)[:0], header)
	for _, v := range found.Versions {
		b = appendVersion(b, 2, v, !keysOnly)
	}
	if found.More {
		b = appendInt(b, 3, 1)
	}
	*data = appendInt(b, 4, found.Count)
	return mem.BufferSlice{mem.NewBuffer(data, pool)}
}
