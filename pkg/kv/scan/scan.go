// Package scan reads ranges of keys of any length: a million keys come in parts, and
// neither side ever holds them all. What it yields is the range as it was at one revision.
package scan

import (
	"context"
	"iter"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// PageSize is the number of keys in the first part, and in each one from a server that
// cannot stream (etcd before 3.7).
const PageSize = 1000

// Range yields the keys that OpGet(key, options...) means, in order. The first part has the
// header and the number of all keys, the others have keys only. options may not set a
// limit, an order or a filter.
func Range(ctx context.Context, store clientv3.KV, key string, options ...clientv3.OpOption) iter.Seq2[*pb.RangeResponse, error] {
	return func(yield func(*pb.RangeResponse, error) bool) {
		op := clientv3.OpGet(key, options...)
		options := append(slices.Clip(options), clientv3.WithRange(string(op.RangeBytes())))
		response, err := store.Get(ctx, key, append(options, clientv3.WithLimit(PageSize))...)
		if err != nil {
			yield(nil, err)
			return
		}
		first := (*pb.RangeResponse)(response)
		more := first.More
		first.More = false
		if !yield(first, nil) || !more {
			return
		}
		if op.Rev() == 0 {
			options = append(options, clientv3.WithRev(first.Header.Revision))
		}
		rest(ctx, store, after(first), options, yield)
	}
}

func after(r *pb.RangeResponse) string { return string(r.Kvs[len(r.Kvs)-1].Key) + "\x00" }

// rest yields the keys from key on, from a stream if the server has one.
func rest(ctx context.Context, store clientv3.KV, key string, options []clientv3.OpOption, yield func(*pb.RangeResponse, error) bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := store.GetStream(ctx, key, options...)
	if err != nil {
		yield(nil, err)
		return
	}
	for part := range stream {
		if err := part.Err(); status.Code(err) == codes.Unimplemented {
			pages(ctx, store, key, options, yield)
			return
		} else if err != nil {
			yield(nil, err)
			return
		}
		if !yield(&pb.RangeResponse{Kvs: part.Kvs}, nil) {
			cancel()
			for range stream { // its goroutine waits for a reader
			}
			return
		}
	}
}

func pages(ctx context.Context, store clientv3.KV, key string, options []clientv3.OpOption, yield func(*pb.RangeResponse, error) bool) {
	options = append(options, clientv3.WithLimit(PageSize))
	for {
		response, err := store.Get(ctx, key, options...)
		if err != nil {
			yield(nil, err)
			return
		}
		page := (*pb.RangeResponse)(response)
		if !yield(&pb.RangeResponse{Kvs: page.Kvs}, nil) || !page.More {
			return
		}
		key = after(page)
	}
}
