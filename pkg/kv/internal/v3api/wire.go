package v3api

import (
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// The numbers below are those of the fields in etcd's rpc.proto and kv.proto.

func appendInt(b []byte, field protowire.Number, value int64) []byte {
	if value == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), uint64(value))
}

func sizeInt(field protowire.Number, value int64) int {
	if value == 0 {
		return 0
	}
	return protowire.SizeTag(field) + protowire.SizeVarint(uint64(value))
}

func appendBytes(b []byte, field protowire.Number, value []byte) []byte {
	if len(value) == 0 {
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), value)
}

func sizeBytes(field protowire.Number, n int) int {
	if n == 0 {
		return 0
	}
	return protowire.SizeTag(field) + protowire.SizeBytes(n)
}

// appendHeader writes a message's field 1, its ResponseHeader.
func appendHeader(b []byte, h *etcdserverpb.ResponseHeader) []byte {
	size := sizeInt(1, int64(h.ClusterId)) + sizeInt(2, int64(h.MemberId)) + sizeInt(3, h.Revision) + sizeInt(4, int64(h.RaftTerm))
	b = protowire.AppendVarint(protowire.AppendTag(b, 1, protowire.BytesType), uint64(size))
	b = appendInt(appendInt(b, 1, int64(h.ClusterId)), 2, int64(h.MemberId))
	return appendInt(appendInt(b, 3, h.Revision), 4, int64(h.RaftTerm))
}

// sizeKeyValue returns the size of a version as a KeyValue message. Of a tombstone clients
// see only the key and where it was deleted.
func sizeKeyValue(v *mvcc.Version, withValue bool) int {
	size := sizeBytes(1, len(v.Key())) + sizeInt(2, v.Create) + sizeInt(3, v.Mod) + sizeInt(4, v.Count) + sizeInt(6, v.Lease)
	if withValue {
		size += sizeBytes(5, v.ValueSize())
	}
	return size
}

// appendVersion writes a version as a field that is a KeyValue message.
func appendVersion(b []byte, field protowire.Number, v *mvcc.Version, withValue bool) []byte {
	b = protowire.AppendVarint(protowire.AppendTag(b, field, protowire.BytesType), uint64(sizeKeyValue(v, withValue)))
	b = appendInt(appendInt(appendInt(appendBytes(b, 1, v.Key()), 2, v.Create), 3, v.Mod), 4, v.Count)
	if withValue {
		b = appendBytes(b, 5, v.Value())
	}
	return appendInt(b, 6, v.Lease)
}

// appendEvent writes an event of a WatchResponse, its field 11.
func appendEvent(b []byte, e event) []byte {
	b = appendVersion(e.begin(b), 2, e.v, true)
	if e.prev != nil {
		b = appendVersion(b, 3, e.prev, true)
	}
	return b
}
