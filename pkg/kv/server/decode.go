package server

import (
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// decodeRequest is proto.Unmarshal for an entry of the log, which every member decodes. The
// commonest writes are read without reflection, and their keys and values point into data.
func decodeRequest(data []byte) (*etcdserverpb.InternalRaftRequest, error) {
	r := &etcdserverpb.InternalRaftRequest{}
	if decodeWrite(data, r) {
		return r, nil
	}
	return r, proto.Unmarshal(data, r) // which resets r
}

// A field is one of a message: a number, or bytes.
type field struct {
	tag    uint64 // as on the wire; see numberTag and bytesTag
	number uint64
	bytes  []byte
}

// The wire types, to be added to a field's number times 8.
const numberTag, bytesTag = 0, 2

// decodeFields reports whether take knows every field of a message.
func decodeFields(data []byte, take func(field) bool) bool {
	for len(data) > 0 {
		var f field
		var tagSize, size int
		f.tag, tagSize = protowire.ConsumeVarint(data)
		switch {
		case tagSize < 0:
			return false
		case f.tag&7 == numberTag:
			f.number, size = protowire.ConsumeVarint(data[tagSize:])
		default:
			f.bytes, size = protowire.ConsumeBytes(data[tagSize:])
		}
		if size < 0 || !take(f) {
			return false
		}
		data = data[tagSize+size:]
	}
	return true
}

// decodeWrite reads a put, or a transaction of compares by revision, puts and gets. A message
// field that comes twice would have to be merged, and is left to the library as all else is.
func decodeWrite(data []byte, r *etcdserverpb.InternalRaftRequest) bool {
	return decodeFields(data, func(f field) bool {
		switch {
		case f.tag == 4<<3+bytesTag && r.Put == nil:
			r.Put = &etcdserverpb.PutRequest{}
			return decodePut(f.bytes, r.Put)
		case f.tag == 6<<3+bytesTag && r.Txn == nil:
			r.Txn = &etcdserverpb.TxnRequest{}
			return decodeTxn(f.bytes, r.Txn)
		case f.tag == 100<<3+bytesTag && r.Header == nil:
			r.Header = &etcdserverpb.RequestHeader{}
			return proto.Unmarshal(f.bytes, r.Header) == nil
		}
		return false
	})
}

func decodePut(data []byte, r *etcdserverpb.PutRequest) bool {
	return decodeFields(data, func(f field) bool {
		switch f.tag {
		case 1<<3 + bytesTag:
			r.Key = f.bytes
		case 2<<3 + bytesTag:
			r.Value = f.bytes
		case 3<<3 + numberTag:
			r.Lease = int64(f.number)
		default:
			return false
		}
		return true
	})
}

func decodeTxn(data []byte, r *etcdserverpb.TxnRequest) bool {
	return decodeFields(data, func(f field) bool {
		switch f.tag {
		case 1<<3 + bytesTag:
			c := &etcdserverpb.Compare{}
			r.Compare = append(r.Compare, c)
			return decodeCompare(f.bytes, c)
		case 2<<3 + bytesTag:
			op := &etcdserverpb.RequestOp{}
			r.Success = append(r.Success, op)
			return decodeOp(f.bytes, op)
		case 3<<3 + bytesTag:
			op := &etcdserverpb.RequestOp{}
			r.Failure = append(r.Failure, op)
			return decodeOp(f.bytes, op)
		}
		return false
	})
}

func decodeCompare(data []byte, c *etcdserverpb.Compare) bool {
	return decodeFields(data, func(f field) bool {
		switch f.tag {
		case 2<<3 + numberTag:
			c.Target = etcdserverpb.Compare_CompareTarget(f.number)
		case 3<<3 + bytesTag:
			c.Key = f.bytes
		case 6<<3 + numberTag:
			c.TargetUnion = &etcdserverpb.Compare_ModRevision{ModRevision: int64(f.number)}
		default:
			return false
		}
		return true
	})
}

func decodeOp(data []byte, op *etcdserverpb.RequestOp) bool {
	return decodeFields(data, func(f field) bool {
		switch {
		case f.tag == 1<<3+bytesTag && op.Request == nil:
			get := &etcdserverpb.RangeRequest{}
			op.Request = &etcdserverpb.RequestOp_RequestRange{RequestRange: get}
			return decodeFields(f.bytes, func(f field) bool {
				get.Key = f.bytes
				return f.tag == 1<<3+bytesTag
			})
		case f.tag == 2<<3+bytesTag && op.Request == nil:
			put := &etcdserverpb.PutRequest{}
			op.Request = &etcdserverpb.RequestOp_RequestPut{RequestPut: put}
			return decodePut(f.bytes, put)
		}
		return false
	})
}
