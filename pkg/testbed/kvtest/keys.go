package kvtest

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// A span is the keys from key up to end. An empty end means key alone, and a zero byte means no limit.
type span struct{ key, end string }

func spanOf(key, end []byte) span { return span{string(key), string(end)} }

func (r span) has(key []byte) bool {
	if r.end == "" {
		return string(key) == r.key
	}
	return string(key) >= r.key && (string(key) < r.end || r.end == "\x00")
}

// bounds returns the place of a span in d.sorted.
func (d *Data) bounds(r span) (from, to int) {
	from = sort.Search(len(d.sorted), func(i int) bool { return string(d.sorted[i].Key) >= r.key })
	rest := d.sorted[from:]
	return from, from + sort.Search(len(rest), func(i int) bool { return !r.has(rest[i].Key) })
}

// find returns a slice that is valid until the next write.
func (d *Data) find(r span) []*mvccpb.KeyValue {
	from, to := d.bounds(r)
	return d.sorted[from:to]
}

// findAt undoes the writes after a revision, in a copy of the span.
func (s *Store) findAt(r span, revision int64) []*mvccpb.KeyValue {
	past := Data{sorted: slices.Clone(s.find(r))}
	for _, e := range slices.Backward(slices.Concat(s.logFrom(revision+1), s.pending)) {
		if !r.has(e.Kv.Key) {
			continue
		}
		from, to := past.bounds(spanOf(e.Kv.Key, nil))
		past.sorted = slices.Delete(past.sorted, from, to)
		if e.PrevKv != nil {
			past.sorted = slices.Insert(past.sorted, from, e.PrevKv)
		}
	}
	return past.sorted
}

func (s *Store) logFrom(revision int64) []*mvccpb.Event {
	return s.log[sort.Search(len(s.log), func(i int) bool { return s.log[i].Kv.ModRevision >= revision }):]
}

func (s *Store) read(r *pb.RangeRequest) *pb.RangeResponse {
	keys := spanOf(r.Key, r.RangeEnd)
	found := s.find(keys)
	if r.Revision > 0 {
		found = s.findAt(keys, r.Revision)
	}
	response := &pb.RangeResponse{Header: s.header(), Count: int64(len(found))}
	if r.CountOnly || len(found) == 0 {
		return response
	}
	found = slices.DeleteFunc(slices.Clone(found), func(kv *mvccpb.KeyValue) bool {
		return !within(kv.ModRevision, r.MinModRevision, r.MaxModRevision) || !within(kv.CreateRevision, r.MinCreateRevision, r.MaxCreateRevision)
	})
	switch {
	case r.SortOrder == pb.RangeRequest_DESCEND:
		slices.SortStableFunc(found, func(a, b *mvccpb.KeyValue) int { return order(r.SortTarget, b, a) })
	case r.SortTarget != pb.RangeRequest_KEY:
		slices.SortStableFunc(found, func(a, b *mvccpb.KeyValue) int { return order(r.SortTarget, a, b) })
	}
	if r.Limit > 0 && int64(len(found)) > r.Limit {
		found, response.More = found[:r.Limit], true
	}
	if r.KeysOnly {
		for i, kv := range found {
			found[i] = &mvccpb.KeyValue{Key: kv.Key, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease}
		}
	}
	response.Kvs = found
	return response
}

// within takes 0 for no upper limit.
func within(revision, least, most int64) bool {
	return revision >= least && (most == 0 || revision <= most)
}

func order(target pb.RangeRequest_SortTarget, a, b *mvccpb.KeyValue) int {
	switch target {
	case pb.RangeRequest_VERSION:
		return cmp.Compare(a.Version, b.Version)
	case pb.RangeRequest_CREATE:
		return cmp.Compare(a.CreateRevision, b.CreateRevision)
	case pb.RangeRequest_MOD:
		return cmp.Compare(a.ModRevision, b.ModRevision)
	case pb.RangeRequest_VALUE:
		return bytes.Compare(a.Value, b.Value)
	}
	return bytes.Compare(a.Key, b.Key)
}

func (s *Store) put(r *pb.PutRequest) *pb.PutResponse {
	key, revision := string(r.Key), s.Revision+1
	old := s.Keys[key]
	kv := &mvccpb.KeyValue{
		Key: r.Key, Value: r.Value, Lease: r.Lease,
		CreateRevision: cmp.Or(old.GetCreateRevision(), revision), ModRevision: revision, Version: old.GetVersion() + 1,
	}
	if r.IgnoreValue {
		kv.Value = old.GetValue()
	}
	if r.IgnoreLease {
		kv.Lease = old.GetLease()
	}
	from, to := s.bounds(span{key: key})
	s.sorted = slices.Replace(s.sorted, from, to, kv)
	s.Keys[key] = kv
	s.pending = append(s.pending, &mvccpb.Event{Kv: kv, PrevKv: old})
	if r.PrevKv {
		return &pb.PutResponse{PrevKv: old}
	}
	return &pb.PutResponse{}
}

func (s *Store) deleteRange(r *pb.DeleteRangeRequest) *pb.DeleteRangeResponse {
	from, to := s.bounds(spanOf(r.Key, r.RangeEnd))
	response := &pb.DeleteRangeResponse{Deleted: int64(to - from)}
	for _, old := range s.sorted[from:to] {
		delete(s.Keys, string(old.Key))
		s.pending = append(s.pending, &mvccpb.Event{Type: mvccpb.DELETE, Kv: &mvccpb.KeyValue{Key: old.Key, ModRevision: s.Revision + 1}, PrevKv: old})
		if r.PrevKv {
			response.PrevKvs = append(response.PrevKvs, old)
		}
	}
	s.sorted = slices.Delete(s.sorted, from, to)
	return response
}
