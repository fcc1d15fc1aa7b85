package scan

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// store has the keys 00000, 00001, ... at revision 7.
type store struct {
	pb.KVClient
	size      int
	streams   bool
	failAt    int // a key that cannot be read
	revisions []int64
}

func (s *store) read(r *pb.RangeRequest, limit int) *pb.RangeResponse {
	s.revisions = append(s.revisions, r.Revision)
	response := &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: 7}}
	for i := range s.size {
		key := fmt.Sprintf("%05d", i)
		if key < string(r.Key) || key >= string(r.RangeEnd) {
			continue
		}
		response.Count++
		if limit == 0 || len(response.Kvs) < limit {
			response.Kvs = append(response.Kvs, &mvccpb.KeyValue{Key: []byte(key)})
		}
	}
	response.More = int(response.Count) > len(response.Kvs)
	return response
}

func (s *store) Range(_ context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
	if s.failAt > 0 && string(r.Key) > fmt.Sprintf("%05d", s.failAt) {
		return nil, errors.New("lost")
	}
	return s.read(r, int(r.Limit)), nil
}

func (s *store) RangeStream(ctx context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (grpc.ServerStreamingClient[pb.RangeStreamResponse], error) {
	stream := &stream{ctx: ctx, end: status.Error(codes.Unimplemented, "unknown method RangeStream")}
	if s.streams {
		stream.left, stream.end = s.read(r, 0), nil
	}
	return stream, nil
}

type stream struct {
	grpc.ClientStream
	ctx  context.Context
	left *pb.RangeResponse
	end  error
}

func TestRange(t *testing.T) {
	for _, test := range []struct {
		store store
		take  int // stop after so many keys
		want  string
	}{
		{store{size: 0}, 0, "0 keys of 0"},
		{store{size: PageSize}, 0, "1000 keys of 1000"},
		{store{size: 4500, streams: true}, 0, "4500 keys of 4500"},
		{store{size: 4500}, 0, "4500 keys of 4500"},
		{store{size: 4500}, 1500, "2000 keys of 4500"},
		{store{size: 4500, streams: true}, 1100, "1100 keys of 4500"},
		{store{size: 4500, failAt: 2500}, 0, "3000 keys of 4500, lost"},
	} {
		keys, count, failure := 0, int64(0), ""
		for part, err := range Range(t.Context(), clientv3.NewKVFromKVClient(&test.store, nil), "0", clientv3.WithPrefix()) {
			if err != nil {
				failure = ", " + err.Error()
				break
			}
			count += part.Count
			for _, kv := range part.Kvs {
				if want := fmt.Sprintf("%05d", keys); string(kv.Key) != want {
					t.Fatalf("%s came in the place of %s", kv.Key, want)
				}
				keys++
			}
			if test.take > 0 && keys >= test.take {
				break
			}
		}
		if got := fmt.Sprintf("%d keys of %d%s", keys, count, failure); got != test.want {
			t.Errorf("%+v: %s, want %s", test.store.size, got, test.want)
		}
		for i, rev := range test.store.revisions {
			if i > 0 && rev != 7 {
				t.Errorf("part %d was read at revision %d", i, rev)
			}
		}
	}
}

// Recv gives a hundred keys at a time, as a server does that watches its memory.
func (s *stream) Recv() (*pb.RangeStreamResponse, error) {
	if err := s.ctx.Err(); err != nil {
		return nil, err
	}
	if s.end != nil {
		return nil, s.end
	}
	n := min(100, len(s.left.Kvs))
	part := &pb.RangeResponse{Kvs: s.left.Kvs[:n]}
	s.left.Kvs = s.left.Kvs[n:]
	if len(s.left.Kvs) == 0 {
		s.end = io.EOF
	}
	return &pb.RangeStreamResponse{RangeResponse: part}, nil
}
