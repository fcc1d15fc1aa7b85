package v3api

import (
	"iter"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/policy"
)

// streamChunk is about how large the messages of a RangeStream are.
const streamChunk = 512 << 10

// RangeStream answers a Range in parts: however long the list, the server holds one part of
// it at a time, and writers need not wait. All of it is from one revision.
func (s *kv) RangeStream(r *etcdserverpb.RangeRequest, stream grpc.ServerStreamingServer[etcdserverpb.RangeStreamResponse]) error {
	if err := checkRangeStream(r); err != nil {
		return err
	}
	view, err := s.read(stream.Context(), r.Serializable)
	if err != nil {
		return err
	}
	if err := s.mayRead(stream.Context(), r.Key, r.RangeEnd); err != nil {
		return err
	}
	view = policy.Of(stream.Context()).View(view, r.Key, r.RangeEnd)
	from, to := apply.Bounds(r.Key, r.RangeEnd)
	s.Measures().Ranges.Add(1)
	out, size := &rangeResponse{keysOnly: r.KeysOnly}, 0
	sent, more := int64(0), false
	if !r.CountOnly {
		versions := view.Range(from, to, r.Revision)
		if r.SortTarget != etcdserverpb.RangeRequest_KEY {
			if err := s.reserveRange(stream.Context(), view, r, pointerCost); err != nil {
				return err
			}
			if r.SortTarget == etcdserverpb.RangeRequest_VALUE {
				if err := s.admitCopies(stream.Context(), view, r); err != nil {
					return err
				}
			}
			found, err := apply.Find(view, r)
			if err != nil {
				return err
			}
			versions, more = all(found.Versions), found.More
		}
		for v, err := range versions {
			if err != nil {
				return apply.Status(err)
			}
			if r.Limit > 0 && sent == r.Limit {
				more = true
				break
			}
			if size >= streamChunk {
				if err := stream.SendMsg(rangePart{out}); err != nil {
					return err
				}
				out.Versions, size = out.Versions[:0], 0
			}
			out.Versions = append(out.Versions, v)
			size += sizeField(2, sizeKeyValue(v, !r.KeysOnly))
			sent++
		}
	}
	if r.CountOnly || more {
		count, err := view.Count(from, to, r.Revision)
		if err != nil {
			return apply.Status(err)
		}
		sent = int64(count)
	}
	// The last part says what is true of the whole.
	out.header, out.More, out.Count = s.Header(view.Rev), more, sent
	return stream.SendMsg(rangePart{out})
}

func all(versions []*mvcc.Version) iter.Seq2[*mvcc.Version, error] {
	return func(yield func(*mvcc.Version, error) bool) {
		for _, v := range versions {
			if !yield(v, nil) {
				return
			}
		}
	}
}

// checkRangeStream lets an order through that does not say which way: as in Range, that is
// ascending.
func checkRangeStream(r *etcdserverpb.RangeRequest) error {
	if err := checkRange(r); err != nil {
		return err
	}
	if r.SortOrder != etcdserverpb.RangeRequest_NONE && (r.SortTarget != etcdserverpb.RangeRequest_KEY || r.SortOrder != etcdserverpb.RangeRequest_ASCEND) {
		return status.Error(codes.Unimplemented, "RangeStream does not support custom sort orders")
	}
	if r.MinModRevision != 0 || r.MaxModRevision != 0 || r.MinCreateRevision != 0 || r.MaxCreateRevision != 0 {
		return status.Error(codes.Unimplemented, "RangeStream does not support revision filters")
	}
	return nil
}
