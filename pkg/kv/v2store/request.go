package v2store

import (
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// Operation is what a Request does.
type Operation byte

// The operations. Those with a condition fail with CompareFailed, KeyNotFound or NodeExist.
const (
	OpSet     Operation = iota + 1 // whether the file is there or not
	OpCreate                       // only where there is nothing
	OpInOrder                      // create a file named after the revision in the directory Path
	OpUpdate                       // only what is there; of a directory, only the deadline
	OpSwap                         // compare and set
	OpDelete
	OpCompareDelete
)

// A Request is one write. Every member applies it in the same way.
type Request struct {
	Op        Operation
	Path      string // clean; "" is the root
	Value     string
	Dir       bool // means a directory
	Recursive bool // deletes a directory with all that it holds
	Refresh   bool // changes the deadline alone, which waiters are not told
	PrevValue string
	PrevIndex int64
	Deadline  int64 // in nanoseconds since 1970; 0 for a node that stays
}

// The replicated log holds requests in a field of InternalRaftRequest that etcd had for its
// own v2 requests and gave up with version 3.7. Protocol buffers hand on unknown fields.
const requestField = 2

// Wrap makes r a request for the replicated log.
func Wrap(r *Request) *etcdserverpb.InternalRaftRequest {
	b := make([]byte, 0, 64+len(r.Path)+len(r.Value)+len(r.PrevValue))
	number := func(field protowire.Number, value int64) {
		if value != 0 {
			b = protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), uint64(value))
		}
	}
	text := func(field protowire.Number, value string) {
		if value != "" {
			b = protowire.AppendString(protowire.AppendTag(b, field, protowire.BytesType), value)
		}
	}
	flag := func(field protowire.Number, value bool) {
		if value {
			number(field, 1)
		}
	}
	number(1, int64(r.Op))
	text(2, r.Path)
	text(3, r.Value)
	flag(4, r.Dir)
	flag(5, r.Recursive)
	flag(6, r.Refresh)
	text(7, r.PrevValue)
	number(8, r.PrevIndex)
	number(9, r.Deadline)
	wrapped := &etcdserverpb.InternalRaftRequest{}
	field := protowire.AppendTag(make([]byte, 0, len(b)+8), requestField, protowire.BytesType)
	wrapped.ProtoReflect().SetUnknown(protowire.AppendBytes(field, b))
	return wrapped
}

// An Answer is what a member's Do returns for a wrapped request: it is a message only to
// come through there, and is never sent.
type Answer struct {
	*etcdserverpb.PutResponse
	Event Event
	Err   error // an *Error; then nothing has happened
}

// NewAnswer returns the answer to a request that has made the newest revision of the store.
func NewAnswer(view *mvcc.View) *Answer {
	changes, _ := view.Changes(view.Rev) // the newest are always there
	path, dir, _ := place(changes[0].Key())
	return &Answer{
		PutResponse: &etcdserverpb.PutResponse{Header: &etcdserverpb.ResponseHeader{Revision: view.Rev}},
		Event:       newEvent(changes, path, dir),
	}
}

// Unwrap returns what Wrap took, nil when r is another request.
func Unwrap(r *etcdserverpb.InternalRaftRequest) (*Request, error) {
	unknown := r.ProtoReflect().GetUnknown()
	if len(unknown) == 0 {
		return nil, nil
	}
	field, kind, n := protowire.ConsumeTag(unknown)
	if n < 0 || field != requestField || kind != protowire.BytesType {
		return nil, nil
	}
	b, size := protowire.ConsumeBytes(unknown[n:])
	if size < 0 {
		return nil, protowire.ParseError(size)
	}
	request, err := decode(b)
	if err != nil {
		return nil, fmt.Errorf("cannot decode a v2 request: %w", err)
	}
	return request, nil
}

func decode(b []byte) (*Request, error) {
	r := &Request{}
	for len(b) > 0 {
		field, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return nil, protowire.ParseError(n)
		}
		var number uint64
		var text []byte
		size := 0
		switch kind {
		case protowire.VarintType:
			number, size = protowire.ConsumeVarint(b[n:])
		case protowire.BytesType:
			text, size = protowire.ConsumeBytes(b[n:])
		default:
			return nil, errors.New("a field has an unknown type")
		}
		if size < 0 {
			return nil, protowire.ParseError(size)
		}
		switch field {
		case 1:
			r.Op = Operation(number)
		case 2:
			r.Path = string(text)
		case 3:
			r.Value = string(text)
		case 4:
			r.Dir = number != 0
		case 5:
			r.Recursive = number != 0
		case 6:
			r.Refresh = number != 0
		case 7:
			r.PrevValue = string(text)
		case 8:
			r.PrevIndex = int64(number)
		case 9:
			r.Deadline = int64(number)
		default:
			return nil, fmt.Errorf("field %d is unknown", field)
		}
		b = b[n+size:]
	}
	return r, nil
}
