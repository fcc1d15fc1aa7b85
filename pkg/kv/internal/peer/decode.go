package peer

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

const entriesField = 7 // of a Message

// An entry has the numbers that a raftpb.Entry points to, so that all take one allocation.
type entry struct {
	raftpb.Entry
	kind        raftpb.EntryType
	term, index uint64
}

// decodeMessage is proto.Unmarshal, but that the data of the entries points into data. The library
// would copy each, and allocate five times for it.
func decodeMessage(data []byte) (*raftpb.Message, error) {
	m := &raftpb.Message{}
	entries, rest, ok := decodeEntries(data)
	if !ok {
		return m, proto.Unmarshal(data, m)
	}
	err := proto.Unmarshal(rest, m)
	m.Entries = entries
	return m, err
}

// decodeEntries splits a message into its entries and its other fields. ok is false if it has no
// entries, or anything unusual.
func decodeEntries(data []byte) (entries []*raftpb.Entry, rest []byte, ok bool) {
	rest = make([]byte, 0, 64)
	for len(data) > 0 {
		field, kind, size := protowire.ConsumeField(data)
		if size < 0 {
			return nil, nil, false
		}
		if field == entriesField {
			e := decodeEntry(data[:size])
			if kind != protowire.BytesType || e == nil {
				return nil, nil, false
			}
			entries = append(entries, e)
		} else {
			rest = append(rest, data[:size]...)
		}
		data = data[size:]
	}
	return entries, rest, len(entries) > 0
}

// decodeEntry takes a field with its tag. It returns nil for one that is left to the library.
func decodeEntry(field []byte) *raftpb.Entry {
	_, _, tagSize := protowire.ConsumeTag(field)
	data, size := protowire.ConsumeBytes(field[tagSize:])
	e := &entry{}
	for size >= 0 && len(data) > 0 {
		var number uint64
		switch tag, value := data[0], data[1:]; tag {
		case 1<<3 | byte(protowire.VarintType):
			number, size = protowire.ConsumeVarint(value)
			e.kind, e.Type = raftpb.EntryType(number), &e.kind
		case 2<<3 | byte(protowire.VarintType):
			e.term, size = protowire.ConsumeVarint(value)
			e.Term = &e.term
		case 3<<3 | byte(protowire.VarintType):
			e.index, size = protowire.ConsumeVarint(value)
			e.Index = &e.index
		case 4<<3 | byte(protowire.BytesType):
			value, size = protowire.ConsumeBytes(value)
			e.Data = value[:len(value):len(value)]
		default:
			return nil
		}
		data = data[1+max(size, 0):]
	}
	if size < 0 {
		return nil
	}
	return &e.Entry
}
