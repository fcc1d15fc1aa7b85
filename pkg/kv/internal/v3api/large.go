package v3api

import (
	"bufio"
	"context"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// A large response points at the store's versions and is encoded as the client reads it: the
// types here are rpc.Encoders, with a Message method for the JSON gateway. What remains is the
// list of keys, for which all requests share responseBudget.
const (
	responseBudget = 128 << 20
	smallResponse  = 128 << 10 // needs no share
	pointerCost    = 16        // a key in a rangeResponse
	messageCost    = 160       // a key as a KeyValue message
)

// reserve takes bytes from responseBudget until the call of ctx ends. No call takes more than
// half, so one client that does not read blocks nobody.
func (a *api) reserve(ctx context.Context, bytes int64) error {
	if bytes <= smallResponse {
		return nil
	}
	bytes = min(bytes, responseBudget/2)
	wait, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	if a.responses.Acquire(wait, bytes) != nil {
		return rpctypes.ErrGRPCRequestTooManyRequests
	}
	context.AfterFunc(ctx, func() { a.responses.Release(bytes) })
	return nil
}

// reserveRange reserves for the keys that apply.Find collects, going by the newest revision.
func (a *api) reserveRange(ctx context.Context, view *mvcc.View, r *etcdserverpb.RangeRequest, keyCost int64) error {
	if len(r.RangeEnd) == 0 || r.CountOnly {
		return nil
	}
	from, to := apply.Bounds(r.Key, r.RangeEnd)
	keys := int64(view.Visits(from, to, 0))
	if r.Limit > 0 && r.SortTarget == etcdserverpb.RangeRequest_KEY && r.SortOrder != etcdserverpb.RangeRequest_DESCEND {
		keys = min(keys, r.Limit)
	}
	return a.reserve(ctx, keys*keyCost)
}

// admitTxn refuses a transaction that reads too much, and reserves for its response.
func (a *api) admitTxn(ctx context.Context, view *mvcc.View, r *etcdserverpb.TxnRequest) error {
	keys, err := apply.ReadCost(view, r)
	copies := a.copies(view)
	if err == nil {
		err = copies.txn(r)
	}
	cost := int64(keys)*messageCost + copies.used
	if err == nil && cost <= smallResponse {
		return nil
	}
	// Who may not read the keys learns nothing about them and reserves nothing.
	if err := a.permit(ctx, &etcdserverpb.InternalRaftRequest{Txn: r}); err != nil {
		return err
	}
	if err != nil {
		return err
	}
	return a.reserve(ctx, cost)
}

func sizeField(field protowire.Number, size int) int {
	return protowire.SizeTag(field) + protowire.SizeBytes(size)
}

// beginField starts a field of the given size.
func beginField(b []byte, field protowire.Number, size int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.BytesType), uint64(size))
}

func write(w *bufio.Writer, parts ...[]byte) error {
	for _, part := range parts {
		if _, err := w.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// writeVersion is appendVersion without a copy of a large key or value.
func writeVersion(w *bufio.Writer, field protowire.Number, v *mvcc.Version, withValue bool) error {
	if v.Size()+64 <= w.Available() {
		return write(w, appendVersion(w.AvailableBuffer(), field, v, withValue))
	}
	head := beginField(beginField(nil, field, sizeKeyValue(v, withValue)), 1, len(v.Key()))
	numbers := appendInt(appendInt(appendInt(nil, 2, v.Create), 3, v.Mod), 4, v.Count)
	var value []byte
	if withValue && v.ValueSize() > 0 {
		value = v.Value()
		numbers = beginField(numbers, 5, len(value))
	}
	return write(w, head, v.Key(), numbers, value, appendInt(nil, 6, v.Lease))
}

// A rangeResponse is a RangeResponse.
type rangeResponse struct {
	header *etcdserverpb.ResponseHeader // nil in all parts of a stream but the last
	apply.Found
	keysOnly bool
}

func (r *rangeResponse) head() []byte {
	var b []byte
	if r.header != nil {
		b = appendHeader(b, r.header)
	}
	if r.More {
		b = appendInt(b, 3, 1)
	}
	return appendInt(b, 4, r.Count)
}

func (r *rangeResponse) Size() int {
	size := len(r.head())
	for _, v := range r.Versions {
		size += sizeField(2, sizeKeyValue(v, !r.keysOnly))
	}
	return size
}

func (r *rangeResponse) Encode(w *bufio.Writer) (err error) {
	defer mvcc.Catch(func(cause error) { err = unreadable(cause) })
	err = write(w, r.head())
	for i := 0; err == nil && i < len(r.Versions); i++ {
		err = writeVersion(w, 2, r.Versions[i], !r.keysOnly)
	}
	return err
}

func (r *rangeResponse) response() *etcdserverpb.RangeResponse {
	response := r.Response(r.keysOnly)
	response.Header = r.header
	return response
}

func (r *rangeResponse) Message() proto.Message { return r.response() }

// A rangePart is a RangeStreamResponse.
type rangePart struct{ *rangeResponse }

func (p rangePart) Size() int { return sizeField(1, p.rangeResponse.Size()) }

func (p rangePart) Encode(w *bufio.Writer) error {
	if err := write(w, beginField(nil, 1, p.rangeResponse.Size())); err != nil {
		return err
	}
	return p.rangeResponse.Encode(w)
}

func (p rangePart) Message() proto.Message {
	return &etcdserverpb.RangeStreamResponse{RangeResponse: p.response()}
}

// An event holds on to its previous version, which a compaction may unlink at any time.
type event struct{ v, prev *mvcc.Version }

func (e event) kind() mvccpb.Event_EventType {
	if e.v.Deleted() {
		return mvccpb.Event_DELETE
	}
	return mvccpb.Event_PUT
}

func (e event) size() int {
	size := sizeInt(1, int64(e.kind())) + sizeField(2, sizeKeyValue(e.v, true))
	if e.prev != nil {
		size += sizeField(3, sizeKeyValue(e.prev, true))
	}
	return size
}

// begin starts the event as field 11 of a WatchResponse. Its versions follow.
func (e event) begin(b []byte) []byte {
	return appendInt(beginField(b, 11, e.size()), 1, int64(e.kind()))
}

// A watchResponse is a WatchResponse with events.
type watchResponse struct {
	header   *etcdserverpb.ResponseHeader
	id       int64
	fragment bool // there is more
	events   []event
}

func (r *watchResponse) head() []byte {
	b := appendInt(appendHeader(nil, r.header), 2, r.id)
	if r.fragment {
		b = appendInt(b, 7, 1)
	}
	return b
}

func (r *watchResponse) Size() int {
	size := len(r.head())
	for _, e := range r.events {
		size += sizeField(11, e.size())
	}
	return size
}

func (r *watchResponse) Encode(w *bufio.Writer) error {
	err := write(w, r.head())
	for i := 0; err == nil && i < len(r.events); i++ {
		e := r.events[i]
		if err = write(w, e.begin(w.AvailableBuffer())); err == nil {
			err = writeVersion(w, 2, e.v, true)
		}
		if err == nil && e.prev != nil {
			err = writeVersion(w, 3, e.prev, true)
		}
	}
	return err
}

func (r *watchResponse) Message() proto.Message {
	response := &etcdserverpb.WatchResponse{Header: r.header, WatchId: r.id, Fragment: r.fragment}
	for _, e := range r.events {
		one := &mvccpb.Event{Type: e.kind(), Kv: apply.KeyValue(e.v)}
		if e.prev != nil {
			one.PrevKv = apply.KeyValue(e.prev)
		}
		response.Events = append(response.Events, one)
	}
	return response
}
